// Runs the commands of docs/operating/security.md as real processes. Only ports, the account and the password are substituted.
import { exec } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, onTestFinished, test } from 'vitest'
import { freePort } from '../free-port.ts'
import { openClients } from './backup-workload.ts'
import { documented, installForServerAccount, startUnderServerAccount } from './security-page.ts'

const PASSWORD = 'a-long-password'

test('three members with mutual TLS change their certificate authority while they serve clients', {
  timeout: 480_000,
}, async () => {
  const { folder, substitute } = installForServerAccount()
  const ports = [await freePort(), await freePort(), await freePort()]
  const local = (line) =>
    substitute(line)
      .replace('PASSWORD', PASSWORD)
      .replace(/\b743([123])\b/g, (_, n) => ports[n - 1])
  const shell = (line, input = undefined) => {
    const running = promisify(exec)(local(line), { cwd: folder })
    if (input !== undefined) running.child.stdin.end(input)
    return running
  }
  const run = (pattern, input) => shell(documented(pattern), input)
  const start = (i) =>
    startUnderServerAccount(
      local(documented('npx fenbu server --port').replace('7431 --data a', `743${i + 1} --data ${'abc'[i]}`)),
      folder,
    )
  const clientFiles = () => {
    const [ca, cert, key] = ['trusted.crt', 'shop.crt', 'shop.key'].map((name) =>
      readFileSync(join(folder, name), 'utf8'),
    )
    return { ca, cert, key }
  }
  const open = async (tls) => {
    const addresses = ports.map((port, i) => `${i === 0 ? `shop:${PASSWORD}@` : ''}127.0.0.1:${port}`)
    const clients = await openClients(addresses, { tls })
    onTestFinished(clients.close)
    return clients
  }
  const rounds = []
  const write = async (clients) => {
    await clients.write(rounds.length)
    rounds.push(rounds.length)
  }
  /** Writes through new connections, which verify the current certificates. */
  const connectAndWrite = async (tls) => {
    const clients = await open(tls)
    await write(clients)
    await clients.close()
  }

  await run('npx fenbu user add', PASSWORD)
  for (const name of ['authority', 'member', 'shop']) await run(`openssl .*/CN=${name} `)
  await run('cp ca.crt')
  await run('chown fenbu member.key')
  const members = await Promise.all([0, 1, 2].map(start))
  await run('npx fenbu cluster status')
  await run('npx fenbu mq queues .*--tls-cert')
  const asClient = documented('npx fenbu cluster status').replaceAll(/member(?=\.)/g, 'shop')
  await expect(shell(asClient)).rejects.toThrow('does not carry the name')

  /** Restarts the first member, so that it joins members with the previous files, then reloads one member at a time. */
  const reloadAll = async (tls) => {
    await members[0].stop()
    members[0] = await start(0)
    const connected = await open(tls)
    for (const member of members) {
      await member.reload()
      await write(connected)
      await connectAndWrite(tls)
    }
    await connected.close()
  }

  const old = clientFiles()
  await run('openssl .*/CN=authority ')
  await run('cat ca.crt')
  await reloadAll(old)

  await run('openssl .*/CN=member ')
  await reloadAll(clientFiles())

  await shell('mv shop.crt old.crt && mv shop.key old.key')
  await run('openssl .*/CN=shop ')
  await run('cp ca.crt')
  await reloadAll(clientFiles())

  await run('npx fenbu cluster status')
  const asOldClient = documented('npx fenbu mq queues .*--tls-cert').replaceAll(/shop(?=\.)/g, 'old')
  for (const port of ['7431', '7432', '7433'])
    await expect(shell(asOldClient.replace('7431', port))).rejects.toThrow('the connection failed')
  await (await open(clientFiles())).expectRounds(rounds)
})
