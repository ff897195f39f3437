"""The released commits. Add each release here, and `make promises` and `make full` compare with it from then on."""

# Oldest first. 223f896 is the last build that called itself 0.2.0.
RELEASES = {"6cce791": "0.1", "223f896": "0.2.0", "287148a6": "0.6.0", "faf2946b": "0.10.0", "fc1c027b": "0.11.0", "c95f81a5": "0.12.0"}
NEWEST = list(RELEASES)[-1]
