"""The stages that apply finished tracks. No other stage reads their results."""
