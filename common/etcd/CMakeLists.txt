weir_library(weir_etcd USES weir_base LINKS Boost::headers)
