#include "worker/api/accept.h"

#include "common/text/text.h"

#define WEIGHT_MOST 1000

/* Returns the weight in parameters such as ";q=0.8", in thousandths (RFC 9110 §12.4.2); 1000 if there is none. */
static unsigned weight_of(struct bytes parameters)
{
	unsigned weight = 0, unit = WEIGHT_MOST;
	struct bytes q;

	for (; parameters.size > 0; parameters = bytes_from(parameters, 1))
		if (parameters.size >= 3 && text_is(bytes_of(parameters.data, 2), "q="))
			break;
	if (parameters.size == 0)
		return WEIGHT_MOST;
	q = bytes_from(parameters, 2);
	for (size_t i = 0; i < q.size && unit > 0; i++) {
		if (q.data[i] >= '0' && q.data[i] <= '9') {
			weight += unit * (unsigned)(q.data[i] - '0');
			unit /= 10;
		} else if (q.data[i] != '.')
			break;
	}
	return weight < WEIGHT_MOST ? weight : WEIGHT_MOST;
}

/* Removes the first element of the list, and splits it into its media type and the parameters after it. */
static bool take_media_range(struct bytes *list, struct bytes *type, struct bytes *parameters)
{
	size_t size = 0, semicolon;

	if (list->size == 0)
		return false;
	while (size < list->size && list->data[size] != ',')
		size++;
	for (semicolon = 0; semicolon < size && list->data[semicolon] != ';';)
		semicolon++;
	*type = text_trim(bytes_of(list->data, semicolon));
	*parameters = bytes_between(*list, semicolon, size);
	if (size < list->size)
		size++;
	*list = bytes_from(*list, size);
	return true;
}

bool accept_prefers(const struct request *q, const char *wanted, const char *usual)
{
	const struct bytes *accept = request_header(q, "accept");
	struct bytes list = accept != NULL ? *accept : (struct bytes){ 0 }, type, parameters;
	unsigned of_wanted = 0, of_usual = 0;

	while (take_media_range(&list, &type, &parameters)) {
		if (text_is(type, wanted))
			of_wanted = weight_of(parameters);
		else if (text_is(type, usual))
			of_usual = weight_of(parameters);
	}
	return of_wanted > of_usual;
}
