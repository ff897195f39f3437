/* confdefs.h */
#define PACKAGE_NAME "holdfast"
#define PACKAGE_TARNAME "holdfast"
#define PACKAGE_VERSION "0.11.0"
#define PACKAGE_STRING "holdfast 0.11.0"
#define PACKAGE_BUGREPORT ""
#define PACKAGE_URL ""
