"""How stages are declared, keyed, run and published. Begin with ``declaration``."""
