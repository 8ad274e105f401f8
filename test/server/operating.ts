// Runs the commands of docs/operating as real processes. Only ports, paths and credentials are substituted.
import { execFile, spawn } from 'node:child_process'
import { X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { connect as connectTls } from 'node:tls'
import { promisify } from 'node:util'
import { expect, onTestFinished } from 'vitest'
import { CLI } from '../built-package.ts'
import { freePort } from '../free-port.ts'
import { createAuthority, issueCertificate } from '../platform/host/issue-certificate.ts'
import { expectHigher, openClients, range } from './backup-workload.ts'

const TLS_FLAGS = ['--tls-ca', 'ca.crt', '--tls-cert', 'server.crt', '--tls-key', 'server.key']
const exec = promisify(execFile)
/** The ports of the documented servers, and their data directories. */
const TOPOLOGIES = {
  standalone: { ports: [7430], data: ['data'], secretFlag: '--admin-secret-file' },
  cluster: { ports: [7431, 7432, 7433], data: ['a', 'b', 'c'], secretFlag: '--cluster-secret-file' },
}

/**
 * Under load: backs up, destroys the servers, restores, renews the certificates and moves a member. `from` and `to`
 * are `standalone` or a consensus protocol.
 */
export async function followOperatingPages(from, to) {
  const site = await Site.create()
  const [source, target] = [from, to].map((kind) => TOPOLOGIES[kind === 'standalone' ? kind : 'cluster'])
  const hasMap = from !== 'standalone' && to !== 'standalone'
  const clientsOf = async (ports) => {
    const clients = await openClients(ports.map(site.address), { tls: site.tls(), hasMap })
    onTestFinished(clients.close)
    return clients
  }
  const startAll = ({ ports, data }, kind) =>
    Promise.all(
      ports.map((port, i) => site.start('backup-restore', `--port ${port} --data ${data[i]}`, kind)),
    )

  const old = await startAll(source, from)
  const before = await clientsOf(source.ports)
  await before.tree.create('/provider', new Uint8Array(), { mode: 'ephemeral' })
  let load = new Load(before, 0)
  await load.reach(10)
  const backedUp = [...load.rounds]
  const backup = await site.run(
    'backup-restore',
    `backup .* --url fenbu://127.0.0.1:${source.ports[0]}`,
    source.secretFlag,
  )
  expect(backup.warnings).toEqual([])
  await site.run('backup-restore', 'backup .* --verify')
  await load.reach(load.acknowledged + 5)
  const lost = await load.stop()
  await before.close()

  await Promise.all(old.map((server) => server.stop('SIGKILL')))
  for (const data of source.data) rmSync(join(site.folder, data), { recursive: true })

  const protocol = to === 'standalone' || to === from ? [] : ['--consensus', to]
  await site.run(
    'backup-restore',
    `restore .* --data ${target.data.join()} `,
    undefined,
    '--new-ledger',
    ...protocol,
  )
  const servers = await startAll(target, to)
  const after = await clientsOf(target.ports)
  expect(await after.tree.exists('/provider')).toBeUndefined()
  expect(await after.tree.exists(`/round-${load.rounds.at(-1)}`)).toBeUndefined()
  await after.expectRounds(backedUp)
  expectHigher(await after.write(999_999), lost)

  load = new Load(after, 1_000_000)
  const serial = await site.issueCertificate()
  await Promise.all(servers.map((server) => server.reload()))
  for (const port of target.ports) expect(await site.serialAt(port)).toBe(serial)

  const move = () => site.run('cluster', 'cluster move', target.secretFlag)
  if (to === 'raft') {
    // The moved member's connections are new, so they use the renewed certificates.
    await servers[2].stop('SIGTERM')
    const moved = site.start('cluster', '--port 7435', to)
    await site.listening(7435)
    const report = await move()
    await moved
    expect(report.groups.map(({ name }) => name).sort()).toEqual(['coordination', 'data', 'kv', 'mq'])
    // Without the first member, every group needs the moved one for its majority.
    await servers[0].stop('SIGTERM')
  } else if (to !== 'standalone') await expect(move()).rejects.toThrow('has fixed members')
  await load.reach(load.acknowledged + 3)
  await load.stop()
  await after.close()
  const last = await clientsOf(to === 'raft' ? [7435] : target.ports)
  expectHigher(await last.write(999_998), lost)
  await last.expectRounds([999_998, 999_999])
  for (const n of load.rounds) expect(await last.tree.exists(`/round-${n}`), `znode ${n}`).toBeDefined()
}

/** Writes round after round. A round that fails, as during an election, does not count as acknowledged. */
class Load {
  rounds = []
  #isRunning = true
  #progress = () => undefined
  #done

  constructor(clients, first) {
    this.#done = (async () => {
      let last = {}
      for (let n = first; this.#isRunning; n++) {
        const values = await clients.write(n).catch((error) => {
          if (error.outcome === undefined) throw error
        })
        if (values === undefined) continue
        last = values
        this.rounds.push(n)
        this.#progress()
      }
      return last
    })()
  }

  get acknowledged() {
    return this.rounds.length
  }

  reach(count) {
    const reached = new Promise((resolve) => {
      this.#progress = () => this.acknowledged >= count && resolve(undefined)
    })
    return Promise.race([reached, this.#done])
  }

  /** Resolves with the tokens of the last round. */
  stop() {
    this.#isRunning = false
    return this.#done
  }
}

/** A working directory with a secret and certificates, and a free port for each documented one. */
class Site {
  folder = mkdtempSync(join(tmpdir(), 'fenbu-operating-'))
  #ports = new Map()
  #servers = []
  address = (port) => `127.0.0.1:${this.#ports.get(port)}`

  static async create() {
    const site = new Site()
    onTestFinished(async () => {
      await Promise.all(site.#servers.map((server) => server.stop('SIGKILL')))
      rmSync(site.folder, { recursive: true })
    })
    for (const port of range(7430, 7436)) site.#ports.set(port, await freePort())
    writeFileSync(join(site.folder, 'secret'), 'the secret of servers under test')
    const permissions = { '/': { configure: '.*', write: '.*', read: '.*' } }
    writeFileSync(
      join(site.folder, 'users.json'),
      JSON.stringify([{ name: 'server', password: 'unused', permissions }]),
    )
    await createAuthority(site.folder, 'ca')
    await site.issueCertificate()
    return site
  }

  /** Replaces the certificate files, and returns the new serial number. */
  async issueCertificate() {
    await issueCertificate(this.folder, 'ca', 'server', 'IP:127.0.0.1')
    return new X509Certificate(this.tls().cert).serialNumber
  }

  tls() {
    const read = (name) => readFileSync(join(this.folder, name), 'utf8')
    return { ca: read('ca.crt'), cert: read('server.crt'), key: read('server.key') }
  }

  async serialAt(port) {
    const socket = connectTls({ host: '127.0.0.1', port: this.#ports.get(port), ...this.tls() })
    await once(socket, 'secureConnect')
    const { serialNumber } = socket.getPeerCertificate()
    socket.destroy()
    return serialNumber
  }

  /** A member that waits for its cluster prints nothing, so its port is polled. */
  async listening(port) {
    while (!(await this.serialAt(port).catch(() => undefined))) await delay(50)
  }

  /** Runs a documented command with `--json`, and with the credentials if `secretFlag` is given. */
  async run(page, pattern, secretFlag = undefined, ...more) {
    const credentials = secretFlag ? [secretFlag, 'secret', ...TLS_FLAGS] : []
    const args = [CLI, ...this.#documented(page, pattern), ...credentials, ...more, '--json']
    return JSON.parse((await exec(process.execPath, args, { cwd: this.folder })).stdout)
  }

  /** Starts a documented server, and resolves once it is ready. */
  async start(page, pattern, kind) {
    const own =
      kind === 'standalone' ? ['--admin-secret-file'] : ['--consensus', kind, '--cluster-secret-file']
    const args = [
      CLI,
      ...this.#documented(page, `server ${pattern}`),
      ...own,
      'secret',
      '--amqp-users',
      'users.json',
      ...TLS_FLAGS,
    ]
    const child = spawn(process.execPath, args, { cwd: this.folder })
    const closed = once(child, 'close')
    let log = ''
    child.stderr.setEncoding('utf8').on('data', (text) => {
      log += text
    })
    const server = {
      async stop(signal) {
        child.kill(signal)
        await closed
      },
      async reload() {
        child.kill('SIGHUP')
        while (!/tls\.re(?:loaded|jected)/.test(log)) await once(child.stderr, 'data')
        expect(log).toContain('tls.reloaded')
      },
    }
    this.#servers.push(server)
    await Promise.race([once(child.stdout, 'data'), closed])
    expect(child.exitCode, log).toBeNull()
    return server
  }

  #documented(page, pattern) {
    const text = readFileSync(`docs/operating/${page}.md`, 'utf8')
    const line = new RegExp(`^npx fenbu (${pattern}.*)$`, 'm').exec(text)?.[1]
    expect(line, `${page}.md has a command like "${pattern}"`).toBeDefined()
    const local = line.replace(/\b743\d\b/g, (port) => this.#ports.get(Number(port)))
    return local.replaceAll('/backups/', '').split(' ')
  }
}
