import type { ModuleTables } from '../../../sql/index.ts'
import { TABLE as MYSQL } from '../mysql/table.ts'
import { TABLE as POSTGRES } from '../postgres/table.ts'

export const REGISTRY_TABLES: ModuleTables = { postgres: [POSTGRES], mysql: [MYSQL] }
