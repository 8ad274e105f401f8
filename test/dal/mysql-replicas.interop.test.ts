import { mysqlReplicas } from './mysql-replicas.ts'

mysqlReplicas('MariaDB')
