import { everyShard } from './every-shard.ts'
import { obstacles } from './obstacles.ts'

everyShard('mysql')
obstacles('mysql')
