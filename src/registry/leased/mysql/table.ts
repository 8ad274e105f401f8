import type { TableDefinition } from '../../../sql/index.ts'

/**
 * Version 1 of the table, with the columns that it has on PostgreSQL. The encoded names are too long for an index, so the key
 * has their SHA-256: `service_key` that of the root and the service, and `id_key` that of the id.
 */
export const TABLE: TableDefinition = {
  name: 'fenbu_registry',
  create: [
    `create table if not exists fenbu_registry (
  service_key varbinary(64) not null, id_key varbinary(64) not null,
  root blob not null, service blob not null, id blob not null,
  record longblob not null, digest bigint not null, expires_ms bigint not null,
  primary key (service_key, id_key)
) engine = InnoDB row_format = dynamic`,
  ],
}
