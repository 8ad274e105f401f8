import { REPLICATED_ENGINES } from '../interop/mysql-failover.ts'
import { itKeepsListsWhileCommitsStall, itRestoresLostRows } from './mysql-failover-cases.ts'

itKeepsListsWhileCommitsStall('MySQL 8.4')
for (const engine of REPLICATED_ENGINES) itRestoresLostRows(engine)
