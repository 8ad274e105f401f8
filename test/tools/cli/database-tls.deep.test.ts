import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Kysely } from 'kysely'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { sharded } from '../../../src/dal/index.ts'
import { openPostgres } from '../../../src/sql/connection/postgres/index.ts'
import { startRealMariaDb } from '../../interop/real-mariadb.ts'
import { startRealPostgres } from '../../interop/real-postgres.ts'
import { sharedPostgres } from '../../interop/shared-engines.ts'
import { createAuthority, issueCertificate } from '../../platform/host/issue-certificate.ts'
import { EXIT, fenbu } from './command-line.ts'

/** Each server accepts only TLS. The user `reader` needs no certificate, and `holder` needs its own. */
const ENGINES = {
  postgres: {
    parameters: ['sslmode=verify-full', 'sslrootcert', 'sslcert', 'sslkey'],
    async start(folder) {
      const rules = ['hostssl all holder all cert', 'hostssl all all all trust']
      writeFileSync(join(folder, 'hba.conf'), rules.join('\n'))
      if (process.getuid() === 0) execFileSync('chown', ['-R', 'postgres', folder])
      const server = await startRealPostgres([
        'ssl=on',
        'max_prepared_transactions=100',
        `ssl_ca_file=${folder}/ca.crt`,
        `ssl_cert_file=${folder}/server.crt`,
        `ssl_key_file=${folder}/server.key`,
        `hba_file=${folder}/hba.conf`,
      ])
      const owner = await openPostgres(`${server.url}?sslmode=no-verify`)
      await owner.query('create user reader superuser; create user holder superuser')
      await owner.close()
      return { ...server, database: 'postgres' }
    },
  },
  mysql: {
    parameters: ['ssl-mode=VERIFY_IDENTITY', 'ssl-ca', 'ssl-cert', 'ssl-key'],
    async start(folder) {
      const sql = [
        'create database shop',
        'create user reader require ssl',
        `create user holder require subject '/CN=holder'`,
        'grant all on *.* to reader, holder',
      ]
      writeFileSync(join(folder, 'init.sql'), sql.map((statement) => `${statement};\n`).join(''))
      const server = await startRealMariaDb(undefined, [
        '--skip-name-resolve',
        `--ssl-ca=${folder}/ca.crt`,
        `--ssl-cert=${folder}/server.crt`,
        `--ssl-key=${folder}/server.key`,
        `--init-file=${folder}/init.sql`,
      ])
      return { ...server, database: 'shop' }
    },
  },
}

describe.each([
  ['postgres', 'IP:127.0.0.1', '127.0.0.1', 'localhost'],
  ['postgres', 'DNS:localhost', 'localhost', '127.0.0.1'],
  ['mysql', 'IP:127.0.0.1', '127.0.0.1', 'localhost'],
  ['mysql', 'DNS:localhost', 'localhost', '127.0.0.1'],
])('%s with a certificate for %s', (scheme, altName, rightHost, wrongHost) => {
  let folder: string
  let server: { url: string; database: string; stop(): Promise<void> }
  const flagsOf = (files) =>
    files.flatMap((file, at) => [`--tls-${['ca', 'cert', 'key'][at]}`, join(folder, file)])
  const urlOf = (user, host) => `${scheme}://${user}@${host}:${new URL(server.url).port}/${server.database}`

  beforeAll(async () => {
    // The space must survive the conversion of the flags to URL parameters.
    folder = mkdtempSync(join(tmpdir(), 'fenbu database tls-'))
    await Promise.all(['ca', 'other-ca'].map((name) => createAuthority(folder, name)))
    await issueCertificate(folder, 'ca', 'server', altName)
    await issueCertificate(folder, 'ca', 'holder', 'DNS:holder')
    await issueCertificate(folder, 'other-ca', 'stranger', 'DNS:holder')
    writeFileSync(join(folder, 'empty.db'), '')
    server = await ENGINES[scheme].start(folder)
    const migrated = await fenbu('schema', 'migrate', urlOf('reader', rightHost), ...flagsOf(['ca.crt']))
    expect(migrated.stderr).toBe('')
    // The application's first statement records the layout, which `fenbu dal` reads.
    const db = new Kysely({ dialect: sharded(shardsAt(urlOf('reader', rightHost), ['ca.crt'])) })
    await db.schema
      .createTable('orders')
      .addColumn('id', 'integer', (column) => column.primaryKey())
      .execute()
    await db.destroy()
  })
  afterAll(async () => {
    await server?.stop()
    rmSync(folder, { recursive: true })
  })

  function withParameters(url, files) {
    const [mode, ...names] = ENGINES[scheme].parameters
    const query = files.map((file, at) => `${names[at]}=${encodeURIComponent(join(folder, file))}`)
    return `${url}?${[mode, ...query].join('&')}`
  }

  function shardsAt(url, files) {
    return { sources: { ds0: withParameters(url, files) }, tables: { orders: { key: 'id' } } }
  }

  const flagged =
    (...command) =>
    (url, files) => [...command, '--url', url, ...flagsOf(files)]

  const commands = {
    'schema status': flagged('schema', 'status'),
    'outbox list': flagged('outbox', 'list'),
    'outbox retry': flagged('outbox', 'retry'),
    'workflow list': flagged('workflow', 'list'),
    'id next': flagged('id', 'next', '--scheme', 'strict', '--timeout-ms', '3000'),
    doctor: flagged('doctor'),
    // Only PostgreSQL can hold the decision log.
    ...(scheme === 'postgres' && {
      'tx list --url': (url, files) =>
        flagged('tx', 'list', '--database', `a=sqlite:${folder}/empty.db`)(url, files),
    }),
    'tx list --database': (url, files) => [
      ...['tx', 'list', '--url', `sqlite:${folder}/empty.db`],
      ...['--database', `a=${withParameters(url, files)}`],
    ],
    'dal rebalance'(url, files) {
      const config = join(folder, 'shards.json')
      writeFileSync(config, JSON.stringify(shardsAt(url, files)))
      return ['dal', 'rebalance', '--config', config, '--abort']
    },
  }

  describe.each(Object.keys(commands))('fenbu %s', (name) => {
    const run = (user, host, ...files) => fenbu(...commands[name](urlOf(user, host), files))

    async function expectFailure(ended, reason) {
      const { exitCode, stdout, stderr } = await ended
      expect(exitCode).toBe(EXIT.FAILED)
      expect(stdout + stderr).toMatch(reason)
      // An error without a code is printed as a stack trace.
      expect(stderr).toMatch(/^ {2}code +[A-Z_]+$/m)
    }

    it('connects with the right authority, and with a client certificate', async () => {
      const succeeded = { exitCode: EXIT.OK, stderr: '' }
      expect(await run('reader', rightHost, 'ca.crt')).toMatchObject(succeeded)
      expect(await run('holder', rightHost, 'ca.crt', 'holder.crt', 'holder.key')).toMatchObject(succeeded)
    })

    it('reports a server of another authority', () =>
      expectFailure(run('reader', rightHost, 'other-ca.crt'), /self.signed certificate|unable to verify/))

    it('reports a host that the certificate does not name', () =>
      expectFailure(run('reader', wrongHost, 'ca.crt'), /does not match certificate's altnames/))

    it('reports a missing client certificate', () =>
      expectFailure(run('holder', rightHost, 'ca.crt'), /requires a valid client certificate|Access denied/))

    it('reports a client certificate of another authority', () =>
      expectFailure(
        run('holder', rightHost, 'ca.crt', 'stranger.crt', 'stranger.key'),
        /unknown ca|ECONNRESET|EPIPE|Connection (?:lost|terminated)/,
      ))
  })
})

it('fenbu doctor does not check a database without the TLS flags', async () => {
  const { url } = await sharedPostgres()
  const { stdout } = await fenbu('doctor', url, '--tls-ca', 'test/platform/host/certificates/ca.crt')
  expect(stdout).toMatch(/UNFIT.*does not support SSL/s)
})
