export interface Database {
  readonly dialect: 'postgres' | 'mysql' | 'sqlite'
  readonly client: object
  /** Runs a statement on the client, or in one of its transactions. */
  query(text: string, tx?: object): Promise<object[]>
  close(): Promise<void>
}

/** Opens a plain driver. It loads only that driver, because the tests start many processes. */
export async function openDatabase(url: string, poolSize = 3): Promise<Database> {
  if (url.startsWith('postgres:')) {
    const { default: pg } = await import('pg')
    const client = new pg.Pool({ connectionString: url, max: poolSize })
    // Tests break idle connections on purpose.
    client.on('error', () => {})
    const query = async (text, tx = client) => (await tx.query(text)).rows
    return { dialect: 'postgres', client, query, close: () => client.end() }
  }

  if (url.startsWith('mysql:')) {
    const client = (await import('mysql2/promise')).createPool({ uri: url, connectionLimit: poolSize })
    const query = async (text, tx = client) => (await tx.query(text))[0]
    return { dialect: 'mysql', client, query, close: () => client.end() }
  }

  const { default: Libsql } = await import('libsql')
  const client = new Libsql(url.replace('sqlite:', ''))
  // A long busy timeout would block the test while a frozen process has the write lock.
  client.exec(
    'pragma busy_timeout = 5000; pragma journal_mode = wal; pragma synchronous = off; pragma busy_timeout = 50',
  )
  const query = async (text) => (text.startsWith('select') ? client.prepare(text).all() : client.exec(text))
  return { dialect: 'sqlite', client, query, close: async () => void client.close() }
}
