"""The per cent of each folder's lines that the tests must reach. A floor is raised when the share has grown, and is never lowered."""

FLOORS = {}
