import { randomRebalances } from './random-rebalances.ts'
import { rebalanceSafety } from './rebalance-safety.ts'

for (const engine of ['postgres', 'mariadb', 'mysql']) rebalanceSafety(engine)
for (const engine of ['sqlite', 'postgres', 'mariadb', 'mysql']) randomRebalances(engine)
