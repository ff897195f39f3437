#ifndef WORKER_API_NATIVE_OPENAPI_SOURCE_H
#define WORKER_API_NATIVE_OPENAPI_SOURCE_H

#include <jansson.h>

/*
 * What the tables of routes do not know about the API. Each file in worker/api/openapi/ is a part of an OpenAPI 3.0
 * document, and is compiled in. The parts have these additions, none of which is published:
 *
 *   x-include            in a schema: it also has the properties of these schemas. Generators make better types of
 *                        that than of allOf. A schema whose name begins with '_' exists only to be included.
 *   x-parameters         the parameters and headers of the tables by name, for operations that do not describe them
 *   x-native-operation   the parameters and responses of every native operation
 *   x-dialect-operation  those of every other one
 *   x-errors-by-header   the responses of native operations that honour a header
 *   x-native-error       the headers and the content of a native error, which so needs only a description
 *   x-native-errors      such errors, which are published in components/responses
 */

/* Returns the merged parts, with x-include resolved. The caller decrefs them. A part that is not JSON is fatal. */
json_t *openapi_source_load(void);

#endif
