// Shared by the writer of the fixtures and by the tests that open them.

/** A member's address is part of its stored identity, so these are fixed. They lie below the range of `freePort`. */
export const CLUSTER_PORTS = [15_431, 15_432, 15_433]
export const CLUSTER_MEMBERS = CLUSTER_PORTS.map((port) => `127.0.0.1:${port}`).join()

/** The registry of the cache fixture: its URL is part of the file's name and content. */
export const REGISTRY_PORT = 15_434

/** The users in the users file, with the flags of `fenbu user add`. */
export const USERS = {
  shop: { password: 'se:cret 密码', flags: ['--vhost', '/', '--vhost', 'east'] },
  ops: { password: 'operator', flags: ['--admin'] },
}

/** The query for the identity under which the log knows a PostgreSQL database. */
export const POSTGRES_IDENTITY = `select concat(system_identifier, '/', oid) as id from pg_control_system(), pg_database where datname = current_database()`

/** Every node below `path` with its data, ACL and stat, as JSON values. */
export async function readTree(client, path = '/') {
  const { data, stat } = await client.get(path)
  const node = {
    data: Buffer.from(data ?? []).toString('base64'),
    acl: (await client.getAcl(path)).acl,
    stat,
  }
  const tree = {
    [path]: JSON.parse(JSON.stringify(node, (_, value) => (typeof value === 'bigint' ? `${value}` : value))),
  }
  for (const name of [...(await client.children(path)).children].sort())
    Object.assign(tree, await readTree(client, `${path === '/' ? '' : path}/${name}`))
  return tree
}

/** Runs one statement on an SQLite file, a pool of `pg` or a pool of `mysql2`, and returns its rows. */
export async function rowsOf(database, text) {
  const result = await database.query(text)
  return Array.isArray(result) ? result[0] : result.rows
}

/** Adds `amount` to an account within a transaction. */
export async function add(tx, database, account, amount) {
  await (await tx.use(database)).query(
    `update account set balance = balance + ${amount} where name = '${account}'`,
  )
}

/** The saga step of the fixtures: it takes 7 from the account `saga`. */
export function defineStep(transactions, database) {
  const change = (amount) => transactions.guarded(database, (tx) => add(tx, database, 'saga', amount))
  return transactions.step('reserve', { action: change(-7), cancel: change(7) })
}

/** A run under a key that adds 1 to the account `keyed` and publishes an event. Returns the stored result if it ran before. */
export function runKeyed(transactions, database, topic, result) {
  return transactions.run({ key: 'request-1', request: { sku: '键盘' } }, async (tx) => {
    await add(tx, database, 'keyed', 1)
    await tx.publish(topic, { sku: '键盘' })
    return result
  })
}

/** Handles the message `message-1`, which adds 1 to the account `handled`, unless it was handled before. */
export function handleMessage(transactions, database) {
  const handler = transactions.idempotent('books', database, (_, tx) => add(tx, database, 'handled', 1))
  return handler({ sku: '键盘' }, { messageId: 'message-1' })
}
