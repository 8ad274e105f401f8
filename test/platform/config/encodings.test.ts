// Each kind of file, as editors and shells save it.
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { text as textOf } from 'node:stream/consumers'
import { TLSSocket } from 'node:tls'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { decodeStream } from '../../../src/platform/config/shared.ts'
import { openPostgresPool } from '../../../src/sql/connection/postgres/pool.ts'
import { readDigest } from '../../../src/tools/cli/clients/with-coordination.ts'
import { readRules } from '../../../src/tools/cli/clients/with-rules.ts'
import { readJsonFile } from '../../../src/tools/cli/input/json-file.ts'
import { readNewPassword } from '../../../src/tools/cli/input/password-input.ts'
import { readProviderCredentials } from '../../../src/tools/cli/input/provider-flags.ts'
import { readSecret } from '../../../src/tools/cli/input/secret.ts'
import { readTls } from '../../../src/tools/cli/input/tls.ts'
import { startManaged } from '../../server/admin/api.ts'

const WORD = 'é密码😀-0123456789abcdef'
const pem = (name) => readFileSync(`test/platform/host/certificates/${name}`, 'utf8')
const onWindows = (text) => `\ufeff${text}\n`.replaceAll('\n', '\r\n')
const utf16 = (text) => Buffer.from(onWindows(text), 'utf16le')

const VALID = [
  (text) => Buffer.from(text),
  (text) => Buffer.from(`${text}\n`),
  (text) => Buffer.from(onWindows(text)),
  utf16,
  (text) => utf16(text).swap16(),
]
const INVALID = [
  ['UTF-8', (text) => Buffer.from(`${text}\xe9\n`, 'latin1')],
  // GBK
  ['UTF-8', (text) => Buffer.concat([Buffer.from(text), Buffer.from('c3dcc2eb', 'hex')])],
  ['UTF-8', (text) => Buffer.from(text.replace(/[^ -~]/g, ''), 'utf16le')],
  ['UTF-16LE', (text) => utf16(text).subarray(0, -1)],
]

function file(bytes) {
  const folder = mkdtempSync(join(tmpdir(), 'fenbu-text-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  writeFileSync(join(folder, 'saved'), bytes)
  return join(folder, 'saved')
}

function pipedPassword(path) {
  const stdin = vi.spyOn(process, 'stdin', 'get').mockReturnValue(Readable.from([readFileSync(path)]))
  return readNewPassword().finally(() => stdin.mockRestore())
}

describe.each([
  ['a JSON file', `// ${WORD}\n"${WORD}"`, (path) => readJsonFile('--config', path)],
  [
    'a rules file',
    JSON.stringify({ format: 1, rules: [{ service: 'a', fallback: { type: 'value', value: WORD } }] }),
    async (path) => (await readRules(path, false)).rules[0].fallback.value,
  ],
  ['a secret', WORD, (path) => readSecret('--admin-secret-file', path)],
  ['a login', WORD, (path) => readDigest({ credentialsFile: path })],
  [
    'the credentials for a provider',
    `{"name":"a","secret":"${WORD}"}`,
    async (path) => (await readProviderCredentials({ providerCredentialsFile: path })).secret,
  ],
  ['a certificate', `${WORD}\n${pem('ca.crt')}`, (path) => readTls({ tlsCa: path }).ca.split(/\s/)[0]],
  ['a piped password', WORD, pipedPassword, 'standard input'],
])('%s', (_, content, read, name) => {
  it('is read in UTF-8, and in UTF-16 with a byte order mark', async () => {
    for (const save of VALID) expect(await read(file(save(content)))).toBe(WORD)
  })

  it('is refused in other bytes, with its name and the encoding', async () => {
    for (const [encoding, save] of INVALID) {
      const path = file(save(content))
      const error = await (async () => read(path))().catch((reason) => reason)
      expect(error.code).toMatch(/^(?:CLI_ARGUMENT|GOVERNANCE_RULES)_INVALID$/)
      expect(error.message).toContain(name ?? path)
      expect(`${error.message} ${error.cause}`).toContain(`not valid ${encoding} text`)
    }
  })
})

it('decodes a stream that arrives byte by byte', async () => {
  const read = (bytes) => textOf(decodeStream(Readable.from([...bytes].map((byte) => Buffer.of(byte)))))
  for (const save of VALID) expect((await read(save(WORD))).replace(/\r?\n$/, '')).toBe(WORD)
  for (const [encoding, save] of INVALID) await expect(read(save(WORD))).rejects.toThrow(encoding)
  expect(await read(Buffer.from('1'))).toBe('1')
})

it('the management API takes definitions with a byte order mark, and refuses those in Latin-1', async () => {
  const { server, api } = await startManaged()
  const json = '{"queues":[{"vhost":"/","name":"é"}]}'
  const headers = { authorization: `Basic ${btoa('guest:guest')}`, connection: 'close' }
  const post = (body) =>
    fetch(`http://127.0.0.1:${server.managementPort}/api/definitions`, { method: 'POST', headers, body })

  expect(await (await post(Buffer.from(json, 'latin1'))).text()).toContain('not valid JSON in UTF-8')
  expect((await post(onWindows(json))).status).toBe(204)
  expect((await api('GET queues')).body).toMatchObject([{ name: 'é' }])
})

it('pg, which reads the files of its URL itself, gets their decoded text', async () => {
  let hasClientCertificate = false
  const identity = { ca: pem('ca.crt'), cert: pem('server.crt'), key: pem('server.key') }
  const database = createServer((socket) =>
    socket.once('data', () => {
      socket.write('S')
      const secure = new TLSSocket(socket, { ...identity, isServer: true, requestCert: true })
      secure.on('error', () => {})
      secure.once('data', () => {
        hasClientCertificate = secure.getPeerX509Certificate() !== undefined
        secure.destroy()
      })
    }),
  )
  await once(database.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void database.close())

  const [sslrootcert, sslcert, sslkey] = ['ca.crt', 'client.crt', 'client.key'].map((name) =>
    file(utf16(pem(name))),
  )
  const query = new URLSearchParams({ sslmode: 'verify-full', sslrootcert, sslcert, sslkey })
  const pool = await openPostgresPool(`postgres://a@127.0.0.1:${database.address().port}/shop?${query}`)
  onTestFinished(() => pool.end())
  await expect(pool.query('select 1')).rejects.toThrow(/Connection terminated|ECONNRESET/)
  expect(hasClientCertificate).toBe(true)
})
