import { databases } from '../dal/databases.ts'
import { shardsContract } from './shards-contract.ts'

shardsContract('prisma', 'postgres', databases('postgres'))
