"""The policies that ``plan`` combines. Each module covers one concern with pure functions of the observation."""
