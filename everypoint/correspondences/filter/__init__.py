"""From flows to matches: ``filter`` checks cycles, ``appearance`` compares features, and ``table`` joins both."""
