// Runs the commands of docs/operating/security.md as root, and its servers under another account.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { chownSync, cpSync, existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished } from 'vitest'

const PAGE = readFileSync('docs/operating/security.md', 'utf8')
/** Stands for the page's account `fenbu`. */
export const SERVER_ACCOUNT = { uid: 65534, gid: 65534 }

/** The directories of the direct and indirect dependencies of a package. */
function dependenciesOf(directory) {
  const { dependencies = {} } = JSON.parse(readFileSync(join(directory, 'package.json'), 'utf8'))
  return Object.keys(dependencies).flatMap((name) => {
    const path = [join(directory, 'node_modules', name), join('node_modules', name)].find(existsSync)
    return [path, ...dependenciesOf(path)]
  })
}

/** Creates a working directory with a copy of the package, because the server's account may have no access to this one. */
export function installForServerAccount() {
  expect(process.getuid(), 'only root can start a server under another account').toBe(0)
  const folder = mkdtempSync(join(tmpdir(), 'fenbu-security-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  chownSync(folder, SERVER_ACCOUNT.uid, SERVER_ACCOUNT.gid)

  const filter = (path) => !/\.(?:ts|map)$/.test(path)
  for (const path of ['package.json', 'dist', ...dependenciesOf('.')])
    cpSync(path, join(folder, 'package', path), { recursive: true, filter })

  const substitute = (line) =>
    line
      .replace('npx fenbu', `exec "${process.execPath}" package/dist/cli/main.js`)
      .replace('chown fenbu', `chown ${SERVER_ACCOUNT.uid}`)
  return { folder, substitute }
}

/** The first command of the page, in a code block or in the text, that starts with the pattern. */
export function documented(pattern) {
  const command = new RegExp(`(?<=^|\`)${pattern}[^\`\n]*`, 'm').exec(PAGE)?.[0]
  expect(command, `security.md has a command like "${pattern}"`).toBeDefined()
  return command
}

/** Resolves once the server is ready. */
export async function startUnderServerAccount(command, cwd) {
  const child = spawn(command, { cwd, shell: true, ...SERVER_ACCOUNT })
  const closed = once(child, 'close')
  const stop = async (signal = 'SIGTERM') => {
    child.kill(signal)
    await closed
  }
  onTestFinished(() => stop('SIGKILL'))
  let log = ''
  child.stderr.setEncoding('utf8').on('data', (text) => {
    log += text
  })
  await Promise.race([once(child.stdout, 'data'), closed])
  expect(child.exitCode, log).toBeNull()
  return {
    stop,
    async reloadsUsersAfter(change) {
      log = ''
      await change()
      while (!/users\.re(?:loaded|jected)/.test(log)) await once(child.stderr, 'data')
      expect(log).toContain('users.reloaded')
    },
    async reload() {
      log = ''
      child.kill('SIGHUP')
      while (!/tls\.re(?:loaded|jected)/.test(log)) await once(child.stderr, 'data')
      expect(log).toContain('tls.reloaded')
    },
  }
}
