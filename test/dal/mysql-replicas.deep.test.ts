import { mysqlReplicas } from './mysql-replicas.ts'

mysqlReplicas('MySQL 8.0')
mysqlReplicas('MySQL 8.4')
