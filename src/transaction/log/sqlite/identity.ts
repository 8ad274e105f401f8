import { randomUUID } from 'node:crypto'
import { stat } from 'node:fs/promises'
import type { TableDefinition } from '../../../sql/index.ts'
import type { SqliteFile } from '../../resource/sqlite/sqlite-file.ts'

const SCHEMA = `create table if not exists fenbu_log (
  slot integer primary key check (slot = 1), id text not null, path text not null, inode text not null
)`
export const IDENTITY_TABLE: TableDefinition = { name: 'fenbu_log', create: [SCHEMA] }
/** Parameters: path, inode. */
const READ = 'select id from fenbu_log where path = $1 and inode = $2'
/**
 * Parameters: path, inode, a new id. A rename or remount changes only the path; some file systems change only the
 * inode.
 */
const SETTLE = `insert into fenbu_log values (1, $3, $1, $2) on conflict (slot) do update
set id = case when path = $1 or inode = $2 then id else $3 end, path = $1, inode = $2 returning id`

/** An id that distinguishes a log file from its copies. It changes when both the path and the inode have changed. */
export async function identityOfFile(file: SqliteFile): Promise<string> {
  await file.make(SCHEMA)
  const location = [file.path, String((await stat(file.path, { bigint: true })).ino)]
  const [known] = (await file.ownQuery<{ id: string }>(READ, location)).rows
  return known?.id ?? (await file.ownQuery<{ id: string }>(SETTLE, [...location, randomUUID()])).rows[0]!.id
}
