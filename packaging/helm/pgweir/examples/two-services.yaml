# For a Service that follows the primary, and one for the standbys. The servers' certificate must name both.
# Prefer the other examples: pgweir cannot choose among the standbys behind one address.
backends: [db-rw, db-ro]
existingSecret: pgweir-users
serverCaSecret: db-ca
service:
  readerPort: 5433
parameters:
  backend_flag0: ALWAYS_PRIMARY|DISALLOW_TO_FAILOVER
  backend_flag1: DISALLOW_TO_FAILOVER
  # The reader port keeps answering during a failover and while replay stalls, like HAProxy's reader port.
  # In exchange, a read there can miss other clients' recent writes. Set causal_reads: strict if it must see them.
