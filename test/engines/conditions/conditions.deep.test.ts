import { CONSUL } from './engines/consul.ts'
import { FENBU } from './engines/fenbu.ts'
import { MARIADB } from './engines/mariadb.ts'
import { REDIS_CLUSTER } from './engines/redis.ts'
import { SQLITE } from './engines/sqlite.ts'
import { ZOOKEEPER } from './engines/zookeeper.ts'
import { describeConditions } from './suite.ts'

describeConditions([REDIS_CLUSTER, ZOOKEEPER, CONSUL, MARIADB, SQLITE, FENBU])
