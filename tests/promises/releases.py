"""The released commits. `make promises` opens the data of all of them, and compares interfaces with the newest. Add each release here."""

# Oldest first. 223f896 is the last build that called itself 0.2.0.
RELEASES = {
    "6cce791": "0.1", "95ea27a": "0.2.0", "223f896": "0.2.0", "287148a6": "0.6.0", "faf2946b": "0.10.0", "fc1c027b": "0.11.0",
    "c95f81a5": "0.12.0", "1b7027be": "0.16.0",
}
*EARLIER, NEWEST = RELEASES
