import { everyShard } from './every-shard.ts'

everyShard('postgres')
everyShard('mariadb')
everyShard('sqlite')
