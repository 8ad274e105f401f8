import { CONSUL } from './engines/consul.ts'
import { ETCD } from './engines/etcd.ts'
import { FENBU } from './engines/fenbu.ts'
import { MARIADB } from './engines/mariadb.ts'
import { NACOS } from './engines/nacos.ts'
import { POSTGRES } from './engines/postgres.ts'
import { RABBITMQ } from './engines/rabbitmq.ts'
import { REDIS_CLUSTER } from './engines/redis.ts'
import { SQLITE } from './engines/sqlite.ts'
import { ZOOKEEPER } from './engines/zookeeper.ts'
import { describeConditions } from './suite.ts'

describeConditions([REDIS_CLUSTER, ZOOKEEPER, CONSUL, NACOS, MARIADB, SQLITE, RABBITMQ, FENBU])
// Their other conditions are in `conditions.interop.test.ts`.
describeConditions([POSTGRES, ETCD], { only: (name) => name === 'private authority' })
