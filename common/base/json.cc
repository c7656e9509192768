// Boost.JSON is compiled here: Debian ships its library apart from the headers.
#include <boost/json/src.hpp>
