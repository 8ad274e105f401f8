import type { BaseEngine, Engines } from './engine.ts'
import { mysql } from './mysql.ts'
import { postgres } from './postgres.ts'
import { sqlite } from './sqlite.ts'

/** The engines that can be sharded, for code that compiles no queries of Kysely. */
export const BASE_ENGINES: Engines<BaseEngine> = new Map(Object.entries({ postgres, mysql, sqlite }))
