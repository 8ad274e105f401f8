import { localTime } from './local-time.ts'

localTime('sqlite')
localTime('postgres')
localTime('mariadb')
