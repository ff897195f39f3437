/* confdefs.h */
#define PACKAGE_NAME "holdfast"
#define PACKAGE_TARNAME "holdfast"
#define PACKAGE_VERSION "0.11.0"
#define PACKAGE_STRING "holdfast 0.11.0"
#define PACKAGE_BUGREPORT ""
#define PACKAGE_URL ""
/* end confdefs.h.  */

		#include <stddef.h>
		#include <stdio.h>
		#include <openssl/ssl.h>

int
main (void)
{

		#ifndef SSL_get0_peer_certificate
		void *volatile address = (void *)SSL_get0_peer_certificate;
		return address == NULL;
		#endif

  ;
  return 0;
}
