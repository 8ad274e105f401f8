import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { type App, connect } from '../../../src/index.ts'
import { createRpcServer, currentCall } from '../../../src/rpc/index.ts'
import { startServer, type TestServer } from '../../../src/testing/index.ts'
import { formatTable } from '../../../src/tools/cli/output/table.ts'
import { CLI } from '../../built-package.ts'
import { refusedAddress } from '../../free-port.ts'
import { gate } from '../../rpc/fixture.ts'
import { Client } from '../../server/broker/client.ts'
import { type Ended, EXIT, fenbu } from './command-line.ts'

describe('fenbu', () => {
  it('explains itself with examples', async () => {
    const help = await fenbu('--help')
    expect(help.exitCode).toBe(EXIT.OK)
    for (const verb of ['server', 'call', 'describe', 'services', 'rules', 'zk'])
      expect(help.stdout).toContain(`\n  ${verb} `)
    expect(help.stdout).toContain('Examples:')
    expect((await fenbu('call', '--help')).stdout).toContain(`fenbu call order buy '"HHKB键盘"'`)
  })

  it('is a program that ends with the code of what it did', async () => {
    const [version, wrong] = await Promise.all([fenbuProcess('--version'), fenbuProcess('sever')])
    expect(version).toMatchObject({ exitCode: EXIT.OK, stdout: expect.stringMatching(/^\d+\.\d+\.\d+\n$/) })
    expect(wrong).toMatchObject({
      exitCode: EXIT.USAGE,
      stdout: '',
      stderr: expect.stringContaining('server?'),
    })
  })

  it.each<[string[], string]>([
    [[], 'Usage: fenbu'],
    [['sever'], 'Did you mean server?'],
    [['server', '--prot', '1'], 'Did you mean --port?'],
    [['server', '--port', 'abc'], 'integer from 0 to 65535'],
    [['cluster', 'status'], 'See: fenbu cluster status --help'],
    [['rules', 'gte'], 'See: fenbu rules --help'],
    [['rules', 'get'], '--url is missing'],
    [['services', '--registry', 'static:', '--tls-ca', '/nowhere'], '--tls-ca /nowhere cannot be read'],
    [['server', '--tls-cert', 'package.json'], '--tls-cert and --tls-key must be given together'],
    [['server', '--tls-ca', 'package.json'], 'needs --tls-cert and --tls-key'],
    [['call', 'order', '--registry', 'static:'], "missing required argument 'method'"],
    [['call', 'order', 'buy', 'HHKB', '--registry', 'static:'], `write '"HHKB"'`],
    [['services', '--registry', 'amqp://rabbit/shop'], 'ENGINE_WRONG_ROLE'],
    [['services', '--registry', 'localhost'], 'write for example fenbu://localhost'],
    [['services', '--registry', 'static:order'], 'REGISTRY_URL_INVALID'],
    [['services', '--registry', 'fenbu://localhost:99999'], 'HOST_ADDRESS_INVALID'],
  ])('%j is a usage error that says what to write', async (args, text) => {
    const { exitCode, stdout, stderr } = await fenbu(...args)
    expect(stderr).toContain(text)
    expect(stdout).toBe('')
    expect(exitCode).toBe(EXIT.USAGE)
  })

  it('exits quietly when its stdout is closed', async () => {
    const child = start(['services', '--registry', 'static:order=127.0.0.1:7001'])
    child.stdout?.destroy()
    let stderr = ''
    child.stderr?.on('data', (text: string) => {
      stderr += text
    })
    expect([await once(child, 'close'), stderr]).toEqual([[EXIT.OK, null], ''])
  })

  it('says that a registry does not answer, why, and what to do', async () => {
    const url = `fenbu://${await refusedAddress()}`
    const { exitCode, stderr } = await fenbu('services', '--registry', url, '--timeout-ms', '100')
    expect(exitCode).toBe(EXIT.FAILED)
    expect(stderr).toContain(`fenbu: ${url} did not answer within 100 ms`)
    expect(stderr).toContain('ECONNREFUSED')
    expect(stderr).toMatch(/ {2}code {5}REGISTRY_UNREACHABLE\n {2}fix {6}Check /)
  })
})

describe('fenbu server', () => {
  it('prints its address in one line, serves, drains on SIGTERM and keeps its data', async () => {
    const data = await temporaryFolder()
    const first = await startedServer('--data', data)
    expect(first.line).toMatch(/^fenbu server ready at fenbu:\/\/127\.0\.0\.1:\d+ \(data in \/.*, \d+ ms\)$/)
    const app = await connect(first.url)
    await app.coordination.create('/kept', Uint8Array.of(7))
    await app.close()
    expect(await first.end('SIGTERM')).toBe(EXIT.OK)
    const second = await startedServer('--data', data)
    const later = await connect(second.url)
    expect((await later.coordination.get('/kept')).data).toEqual(Uint8Array.of(7))
    await later.close()
    expect(await second.end('SIGINT')).toBe(EXIT.OK)
  })

  it('speaks AMQP on the common port and on one of its own, to the users of a file', async () => {
    const folder = await temporaryFolder()
    const permissions = { '/': { configure: '.*', write: '.*', read: '.*' } }
    await writeFile(
      `${folder}/users.json`,
      JSON.stringify([{ name: 'shop', password: 'secret', permissions }]),
    )
    const flags = ['--amqp', '0', '--amqp-users', `${folder}/users.json`]
    const { line, url } = await startedServer('--data', `${folder}/data`, ...flags)
    const own = /and amqp:\/\/127\.0\.0\.1:(\d+) /.exec(line)?.[1]
    for (const port of [own, new URL(url).port]) {
      const client = await Client.open(Number(port), { user: 'shop', password: 'secret' })
      await client.channel()
      await client.close()
    }
    await expect(Client.open(Number(own))).rejects.toThrow('ACCESS_REFUSED')
  })

  it('refuses a folder and a port that are in use', async () => {
    const data = await temporaryFolder()
    const { url } = await startedServer('--data', data)
    const sameFolder = await fenbu('server', '--port', '0', '--data', data)
    expect(sameFolder).toMatchObject({
      exitCode: EXIT.FAILED,
      stderr: expect.stringContaining('SERVER_DATA_IN_USE'),
    })
    const samePort = await fenbu('server', '--port', new URL(url).port, '--data', await temporaryFolder())
    expect(samePort).toMatchObject({
      exitCode: EXIT.FAILED,
      stderr: expect.stringContaining('HOST_ADDRESS_IN_USE'),
    })
  })

  it('names a data folder that cannot be created, and why', async () => {
    const { exitCode, stderr } = await fenbu('server', '--port', '0', '--data', 'package.json/data')
    expect(exitCode).toBe(EXIT.FAILED)
    expect(stderr).toMatch(/package\.json\/data cannot be created: a part of the path is a file/)
    expect(stderr).toContain('SERVER_DATA_UNUSABLE')
  })

  it('listens on loopback by default', async () => {
    const args = ['server', '--host', '0.0.0.0', '--port', '0', '--data', await temporaryFolder()]
    expect(await fenbu(...args)).toMatchObject({
      exitCode: EXIT.FAILED,
      stderr: expect.stringContaining('--insecure'),
    })
  })

  it('accepts only clients with a certificate of its CA', async () => {
    const files = (who: string, ca = 'ca'): string[] =>
      Object.entries({ ca: `${ca}.crt`, cert: `${who}.crt`, key: `${who}.key` }).flatMap(([name, file]) => [
        `--tls-${name}`,
        `test/platform/host/certificates/${file}`,
      ])
    const { url } = await startedServer('--data', await temporaryFolder(), ...files('server'))
    const asked = ['services', '--registry', url]
    const long = ['--timeout-ms', '30000']
    expect(await fenbu(...asked, ...long, ...files('client'))).toMatchObject({ exitCode: EXIT.OK })
    const short = ['--timeout-ms', '2000']
    const [bare, plain] = await Promise.all([
      fenbu(...asked, ...short, '--tls-ca', 'test/platform/host/certificates/ca.crt'),
      fenbuProcess(...asked, ...short),
    ])
    expect(bare).toMatchObject({ exitCode: EXIT.FAILED, stderr: expect.stringContaining('certificate') })
    expect(plain).toMatchObject({ exitCode: EXIT.FAILED, stderr: expect.stringContaining('TLS') })
  })

  it('calls over TLS where registry and providers want it', async () => {
    const pem = (file: string): string => readFileSync(`test/platform/host/certificates/${file}`, 'utf8')
    const tls = { ca: pem('ca.crt'), cert: pem('server.crt'), key: pem('server.key') }
    const own = ['ca', 'cert', 'key'].flatMap((name) => [
      `--tls-${name}`,
      `test/platform/host/certificates/${{ ca: 'ca.crt', cert: 'client.crt', key: 'client.key' }[name]}`,
    ])
    const provider = await createRpcServer({ tls: { ...tls, requireClientCertificate: true } })
    onTestFinished(() => provider.close())
    await provider.provide('order', { buy: async (item: string) => item })
    const args = [
      'call',
      'order',
      'buy',
      '"x"',
      '--registry',
      `static:order=127.0.0.1:${provider.address.port}`,
    ]
    expect(await fenbu(...args, ...own, '--tls-providers')).toMatchObject({
      stdout: '"x"\n',
      exitCode: EXIT.OK,
    })
  })

  it('keeps every acknowledged write across kill -9', async () => {
    const data = await temporaryFolder()
    const first = await startedServer('--data', data)
    const app = await connect(first.url)
    await Promise.all([1, 2, 3].map((at) => app.coordination.create(`/order-${at}`, Uint8Array.of(at))))
    await first.end('SIGKILL')
    const second = await startedServer('--data', data)
    const later = await connect(second.url)
    expect((await later.coordination.children('/')).children).toEqual(
      expect.arrayContaining(['order-1', 'order-2', 'order-3']),
    )
    await Promise.all([app.close(), later.close()])
  })
})

describe('fenbu call and services', () => {
  let server: TestServer
  let app: App
  const [watchEnded, waiting, waitEnded, endlessEnded] = [gate(), gate(), gate(), gate()]

  beforeAll(async () => {
    server = await startServer()
    app = await connect(server.url)
    const order = {
      buy: async (item: string, quantity = 1) => ({ item, quantity }),
      nothing: async () => undefined,
      rich: async () => ({
        pairs: new Map([['a', 2n]]),
        set: new Set([1]),
        rate: Number.NaN,
        raw: Uint8Array.of(1),
      }),
      key: async () => currentCall().idempotencyKey,
      async *count(to: number) {
        for (let at = 1; at <= to; at++) yield { at }
      },
      async *endless() {
        try {
          for (let at = 0; ; at++) yield at
        } finally {
          endlessEnded.open()
        }
      },
      async *total(numbers: AsyncIterable<number>) {
        let sum = 0
        for await (const number of numbers) {
          sum += number
          yield sum
        }
      },
      async sum(from: number, numbers: AsyncIterable<number>) {
        let sum = from
        for await (const number of numbers) sum += number
        return sum
      },
      async wait() {
        const { signal } = currentCall()
        waiting.open()
        await new Promise((resolve) => signal.addEventListener('abort', resolve))
        waitEnded.open()
      },
      async *watch() {
        try {
          yield 'watching'
          const { signal } = currentCall()
          await new Promise((_, reject) => signal.addEventListener('abort', () => reject(signal.reason)))
        } finally {
          watchEnded.open()
        }
      },
    }
    await app.provide('order', order, { version: '1.2.0', metadata: { name: 'first' } })
    return async () => {
      await app.close()
      await server.close()
    }
  })

  it('calls a method by its name and prints the result as JSON', async () => {
    const registry = ['--registry', server.url]
    const bought = await fenbu('call', 'order', 'buy', '"HHKB键盘"', '2', ...registry)
    expect(bought.stderr).toBe('')
    expect(JSON.parse(bought.stdout)).toEqual({ item: 'HHKB键盘', quantity: 2 })
    expect(bought.exitCode).toBe(EXIT.OK)
    expect(await fenbu('call', 'order', 'nothing', ...registry)).toMatchObject({ stdout: 'undefined\n' })
    const rich = await fenbu('call', 'order', 'rich', ...registry)
    expect(JSON.parse(rich.stdout)).toEqual({ pairs: [['a', '2']], set: [1], rate: 'NaN', raw: 'AQ==' })
    const key = await fenbu('call', 'order', 'key', '--idempotency-key', 'work-1', ...registry)
    expect(key.stdout).toBe('"work-1"\n')
    const range = await fenbu('call', 'order', 'buy', '1', '--range', '^1.2', ...registry)
    expect(range.exitCode).toBe(EXIT.OK)
  })

  it('prints each message of a stream on a line of its own', async () => {
    const counted = await fenbu('call', 'order', 'count', '3', '--registry', server.url)
    expect(counted).toMatchObject({ exitCode: EXIT.OK, stdout: '{"at":1}\n{"at":2}\n{"at":3}\n', stderr: '' })
  })

  it('reads a stream until Ctrl-C, which ends it at the provider, too', async () => {
    const child = start(['call', 'order', 'watch', '--registry', server.url])
    await once(child.stdout!, 'data')
    child.kill('SIGINT')
    expect(await once(child, 'close')).toEqual([EXIT.OK, null])
    await watchEnded.opened
  })

  it('cancels a stream quietly when its stdout is closed', async () => {
    const child = start(['call', 'order', 'endless', '--registry', server.url])
    let stderr = ''
    child.stderr!.on('data', (text: string) => {
      stderr += text
    })
    await once(child.stdout!, 'data')
    child.stdout!.destroy()
    expect(await once(child, 'close')).toEqual([EXIT.OK, null])
    await endlessEnded.opened
    expect(stderr).toBe('')
  })

  it('cancels the call at the provider on Ctrl-C', async () => {
    const child = start(['call', 'order', 'wait', '--timeout-ms', '60000', '--registry', server.url])
    let stderr = ''
    child.stderr!.on('data', (text: string) => {
      stderr += text
    })
    await waiting.opened
    child.kill('SIGINT')
    expect(await once(child, 'close')).toEqual([EXIT.FAILED, null])
    await waitEnded.opened
    expect(stderr).toContain('CLI_INTERRUPTED')
  })

  it('sends the lines of its input as a stream, and prints what comes meanwhile', async () => {
    const registry = ['--registry', server.url]
    const child = start(['call', 'order', 'total', '--input', ...registry])
    const lines = createInterface({ input: child.stdout! })[Symbol.asyncIterator]()
    for (const [number, total] of [
      [3, '3'],
      [4, '7'],
    ]) {
      child.stdin!.write(`${number}\n`)
      expect((await lines.next()).value).toBe(total)
    }
    child.stdin!.end()
    expect(await once(child, 'close')).toEqual([EXIT.OK, null])
    const sum = start(['call', 'order', 'sum', '100', '--input', ...registry])
    sum.stdin!.end('1\n\n2\n')
    expect(await once(sum.stdout!, 'data')).toEqual(['103\n'])
    const wrong = start(['call', 'order', 'sum', '100', '--input', ...registry])
    const closed = once(wrong, 'close')
    wrong.stdin!.end('1\ntwo\n')
    expect(await once(wrong.stderr!, 'data')).toEqual([expect.stringContaining('line 2 of standard input')])
    expect(await closed).toEqual([EXIT.FAILED, null])
  })

  it('refuses too long a line of its input', async () => {
    const child = start(['call', 'order', 'sum', '100', '--input', '--registry', server.url])
    const closed = once(child, 'close')
    child.stdin!.write('1'.repeat(2 ** 25 + 1))
    expect(await once(child.stderr!, 'data')).toEqual([expect.stringContaining('limit of 32 MiB')])
    expect(await closed).toEqual([EXIT.FAILED, null])
  })

  it('describes the methods of a service as a table and as JSON', async () => {
    const registry = ['--registry', server.url]
    const shown = await fenbu('describe', 'order', ...registry)
    expect(shown).toMatchObject({ exitCode: EXIT.OK, stderr: '' })
    expect(shown.stdout).toMatch(/^order 1\.2\.0 \(group default\)\nMETHOD\tRETURNS\tIDEMPOTENT/)
    expect(shown.stdout).toContain('\nbuy\t-\tno\t-\t-\t-\n')
    expect(shown.stdout).toContain('\ncount\ta stream\tno\t')
    const json = JSON.parse((await fenbu('describe', 'order', '--json', ...registry)).stdout)
    expect(json).toMatchObject([{ service: 'order', version: '1.2.0', methods: { length: 10 } }])
    const nobody = await fenbu('describe', 'stock', ...registry)
    expect(nobody).toMatchObject({
      exitCode: EXIT.FAILED,
      stderr: expect.stringContaining('CLI_NO_INSTANCES'),
    })
  })

  it.each<[string[], string]>([
    [['order', 'sell'], 'RPC_NO_SUCH_METHOD'],
    [['order', 'buy', '--range', '^2'], '1.2.0'],
    [['stock', 'take'], 'stock'],
  ])('fails with the reason when there is no such thing: %j', async (args, text) => {
    const { exitCode, stderr, stdout } = await fenbu(
      'call',
      ...args,
      '--registry',
      server.url,
      '--timeout-ms',
      '30000',
    )
    expect(stderr).toContain(text)
    expect(stdout).toBe('')
    expect(exitCode).toBe(EXIT.FAILED)
  })

  it('lists the instances as a table and as JSON', async () => {
    const lines = (await fenbu('services', '--registry', server.url)).stdout.trimEnd().split('\n')
    expect(lines).toHaveLength(2)
    expect(lines[1]!.split('\t')).toEqual(expect.arrayContaining(['order', '1.2.0', 'default', '100', 'up']))
    const json = await fenbu('services', 'order', '--json', '--registry', server.url)
    expect(JSON.parse(json.stdout)).toMatchObject([{ service: 'order', metadata: { name: 'first' } }])
    const secret = server.url.replace('//', '//alice:s3cret@')
    expect((await fenbu('services', 'nobody', '--registry', secret)).stderr).not.toContain('s3cret')
    const nothing = await fenbu('services', '--registry', 'static:')
    expect(nothing).toMatchObject({ exitCode: EXIT.OK, stderr: 'static: lists no service\n' })
    const nobody = await fenbu('services', 'nobody', '--registry', server.url)
    expect(nobody).toMatchObject({
      exitCode: EXIT.FAILED,
      stderr: expect.stringContaining('CLI_NO_INSTANCES'),
    })
  })
})

describe('a table', () => {
  it('aligns wide characters on a terminal and uses tabs elsewhere', () => {
    const wide = ['👍', '가', 'ｱ', 'e\u0301'].map((cell) => [cell, '1'])
    expect(formatTable(['AB', 'N'], wide, true)).toBe('AB  N\n👍  1\n가  1\nｱ   1\ne\u0301   1\n')
    const rows = [
      ['键盘', '1'],
      ['abcde', '2'],
    ]
    expect(formatTable(['ITEM', 'N'], rows, true)).toBe('ITEM   N\n键盘   1\nabcde  2\n')
    expect(formatTable(['ITEM', 'N'], rows, false)).toBe('ITEM\tN\n键盘\t1\nabcde\t2\n')
  })
})

/** Runs the command in a child process, as users do. */
async function fenbuProcess(...args: string[]): Promise<Ended> {
  const child = start(args)
  const output = { stdout: '', stderr: '' }
  child.stdout?.on('data', (chunk) => {
    output.stdout += chunk
  })
  child.stderr?.on('data', (chunk) => {
    output.stderr += chunk
  })
  const [exitCode] = (await once(child, 'close')) as [number]
  return { exitCode, ...output }
}

/** Starts a server on a free port and waits for its ready line. */
async function startedServer(...args: string[]) {
  const child = start(['server', '--port', '0', ...args])
  const [line] = (await once(createInterface({ input: child.stdout! }), 'line')) as [string]
  return {
    line,
    url: /fenbu:\/\/\S+/.exec(line)![0],
    async end(signal: NodeJS.Signals): Promise<number> {
      const closed = once(child, 'close')
      child.kill(signal)
      const [exitCode] = (await closed) as [number]
      return exitCode
    },
  }
}

function start(args: readonly string[]): ChildProcess {
  const child = spawn(process.execPath, [CLI, ...args], {
    env: { ...process.env, NO_COLOR: '1' },
  })
  child.stdout.setEncoding('utf8')
  child.stderr.setEncoding('utf8')
  onTestFinished(() => void child.kill('SIGKILL'))
  return child
}

async function temporaryFolder(): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), 'fenbu-cli-'))
  onTestFinished(() => rm(folder, { recursive: true, force: true }))
  return folder
}
