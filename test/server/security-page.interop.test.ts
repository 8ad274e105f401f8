// Only the port, the account and the passwords of the documented commands are substituted.
import { exec } from 'node:child_process'
import { readFileSync, statSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { promisify } from 'node:util'
import { expect, it } from 'vitest'
import { parse } from 'yaml'
import { freePort } from '../free-port.ts'
import { channelAt } from './admin/api.ts'
import {
  documented,
  installForServerAccount,
  SERVER_ACCOUNT,
  startUnderServerAccount,
} from './security-page.ts'

it("a server under another account follows the page's changes of users, and restarts afterwards", async () => {
  const { folder, substitute } = installForServerAccount()
  const port = await freePort()
  function shell(line, password = '', account = {}) {
    const local = substitute(line).replace('PASSWORD@localhost', `${password}@127.0.0.1:${port}`)
    const running = promisify(exec)(local, { cwd: folder, ...account })
    if (/user (?:add|password)/.test(line)) running.child.stdin.end(password)
    return running
  }
  const run = (pattern, ...rest) => shell(documented(pattern), ...rest)
  const start = () =>
    startUnderServerAccount(`${substitute(documented('npx fenbu server --users'))} --port ${port}`, folder)
  const logIn = (user, password) => channelAt(port, { user, password })
  const file = () => statSync(join(folder, 'users.json'))

  await run('npx fenbu user add shop ', 'first')
  await run('chown fenbu users.json')
  const server = await start()
  await run('npx fenbu mq queues --url fenbu://shop:', 'first')
  await shell(`${documented('npx fenbu backup')} --url fenbu://127.0.0.1:${port}`)
  const old = await logIn('shop', 'first')
  await expect(run('npx fenbu user remove')).rejects.toThrow('add another user first')

  await server.reloadsUsersAfter(() => run('npx fenbu user password', 'second'))
  await expect(logIn('shop', 'first')).rejects.toThrow('ACCESS_REFUSED')
  expect(file()).toMatchObject({ uid: SERVER_ACCOUNT.uid, mode: 0o100600 })

  // From here on, the server can read the file only because every account can.
  await server.reloadsUsersAfter(() => shell('chmod 644 users.json && chown 0:1 users.json'))
  await expect(run('npx fenbu user add shop2', 'third', SERVER_ACCOUNT)).rejects.toThrow('cannot be written')

  // Both users work until the first is removed.
  await server.reloadsUsersAfter(() => run('npx fenbu user add shop2', 'third'))
  await run('npx fenbu mq queues --url fenbu://shop2:', 'third')
  const moved = await logIn('shop2', 'third')
  await logIn('shop', 'second')
  await old.call('queue.declare', { queue: 'orders', durable: true })
  await server.reloadsUsersAfter(() => run('npx fenbu user remove'))
  await expect(old.message()).rejects.toThrow('was removed')
  expect(await moved.count('orders')).toBe(0)
  expect(file()).toMatchObject({ uid: 0, gid: 1, mode: 0o100644 })

  await server.stop()
  await start()
  await logIn('shop2', 'third')
  await expect(logIn('shop', 'second')).rejects.toThrow('ACCESS_REFUSED')
})

it('each member of compose.yaml mounts the directory of the users file, which a change does not replace', () => {
  const { services } = parse(readFileSync('docs/operating/deploy/compose.yaml', 'utf8'), { merge: true })
  expect(Object.keys(services)).toHaveLength(3)
  for (const { environment, volumes } of Object.values(services))
    expect(volumes).toContain(`./users:${dirname(environment.FENBU_SERVER_USERS)}:ro`)
})
