// The components that a server connection uses. They outlive it.
#pragma once

#include "child/backend/backend_rows.h"
#include "child/runtime/pooler_view.h"
#include "child/runtime/runtime.h"
#include "child/servers/cluster.h"
#include "child/servers/credential_store.h"
#include "child/servers/server_group.h"

namespace weir::child {

class AddressWatch;
class DetachedCancels;
class ServiceClient;

struct BackendServices {
  Runtime& runtime;
  Cluster& cluster;
  CredentialStore& credentials;
  BackendRows& backend_rows;
  DetachedCancels& detached_cancels;
  ServerGroups& groups;
  const PoolerView& control;
  AddressWatch& addresses;
  ServiceClient& service_client;
};

} // namespace weir::child
