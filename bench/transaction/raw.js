// The same transfers without fenbu, written only for speed.
import { open } from 'node:fs/promises'

/** Adds to an account of each database, in a transaction that is left open. */
async function change(pools, account) {
  const clients = await Promise.all(pools.map((pool) => pool.connect()))
  const amounts = [-1, 1]
  await Promise.all(
    clients.map(async (client, at) => {
      await client.query('begin')
      await client.query('update account set balance = balance + $1 where id = $2', [amounts[at], account])
    }),
  )
  return clients
}

/** Two independent commits: a crash between them breaks atomicity. */
export function plainCommits(pools) {
  return async (account) => {
    const clients = await change(pools, account)
    await Promise.all(clients.map((client) => client.query('commit')))
    for (const client of clients) client.release()
  }
}

/** Hand-written two-phase commit, with the decision in a file and no recovery. */
export async function rawTwoPhase(pools, path) {
  const log = await DecisionFile.open(path)
  let number = 0
  const transfer = async (account) => {
    const gid = `raw-${++number}`
    const clients = await change(pools, account)
    await Promise.all(clients.map((client, at) => client.query(`prepare transaction '${gid}-${at}'`)))
    await log.write(gid)
    await Promise.all(clients.map((client, at) => client.query(`commit prepared '${gid}-${at}'`)))
    for (const client of clients) client.release()
  }
  return { transfer, close: () => log.close() }
}

/** Group commit: decisions that arrive during a sync share the next fdatasync. */
class DecisionFile {
  #file
  #waiting = []
  #writing

  static async open(path) {
    const log = new DecisionFile()
    log.#file = await open(path, 'a')
    return log
  }

  write(gid) {
    const written = new Promise((resolve, reject) => this.#waiting.push({ gid, resolve, reject }))
    this.#writing ??= this.#write()
    return written
  }

  async #write() {
    while (this.#waiting.length > 0) {
      const batch = this.#waiting
      this.#waiting = []
      try {
        await this.#file.appendFile(batch.map(({ gid }) => `commit ${gid}\n`).join(''))
        await this.#file.datasync()
        for (const { resolve } of batch) resolve()
      } catch (error) {
        for (const { reject } of batch) reject(error)
      }
    }
    this.#writing = undefined
  }

  close() {
    return this.#file.close()
  }
}
