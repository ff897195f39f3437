#ifndef WORKER_TLS_BCRYPT_H
#define WORKER_TLS_BCRYPT_H

/* Hashes of passwords, by libcrypt. Both take tens of milliseconds, so call them on a lane. Only the first 72 bytes count. */

#define BCRYPT_HASH_BYTES 60

/* With a new salt. `cost` is from 4 to 31. */
void bcrypt_hash(const char *password, unsigned cost, char out[BCRYPT_HASH_BYTES + 1]);
bool bcrypt_matches(const char *password, const char hash[BCRYPT_HASH_BYTES + 1]);

#endif
