import { mysqlSessions } from './mysql-sessions.ts'

mysqlSessions('mariadb')
