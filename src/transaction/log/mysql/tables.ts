import type { TableDefinition } from '../../../sql/index.ts'

/**
 * Version 1 of the tables. A null `lease_ends_ms` means released with nothing to recover. `resources` and `participants` are JSON
 * lists; on the other databases both columns are named `databases`, which MySQL reserves. Texts are binary, so that the
 * database's character set and collation do not matter.
 */
export const LOG_TABLES: readonly TableDefinition[] = [
  table(
    'fenbu_coordinator',
    `name varbinary(64) primary key, epoch bigint not null, resources mediumblob not null,
  lease_ends_ms bigint, lease_ms bigint not null`,
  ),
  table(
    'fenbu_decision',
    `gid varbinary(64) primary key, coordinator varbinary(64) not null, participants mediumblob not null,
  decided_ms bigint not null, writes int not null default 1`,
  ),
  table(
    'fenbu_saga',
    `gid varbinary(255) primary key, begun_ms bigint not null, steps longblob not null, decision varbinary(16),
  attempt bigint not null default 0, due_ms bigint, problem longblob, index fenbu_saga_due (due_ms)`,
  ),
]

function table(name: string, columns: string): TableDefinition {
  const create = `create table if not exists ${name} (\n  ${columns}\n) engine = InnoDB row_format = dynamic`
  return { name, create: [create] }
}
