import { randomRebalances } from './random-rebalances.ts'
import { rebalanceDefinitions } from './rebalance-definitions.ts'
import { rebalanceSafety } from './rebalance-safety.ts'
import { rebalanceOnServer } from './rebalance-servers.ts'
import { rebalanceWork } from './rebalance-work.ts'

for (const engine of ['postgres', 'mariadb', 'mysql']) {
  rebalanceSafety(engine)
  rebalanceDefinitions(engine)
  rebalanceOnServer(engine)
}
rebalanceWork('mariadb')
rebalanceWork('mysql')
for (const engine of ['sqlite', 'postgres', 'mariadb', 'mysql']) randomRebalances(engine)
