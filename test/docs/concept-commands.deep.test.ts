import { spawnSync } from 'node:child_process'
import { readdirSync } from 'node:fs'
import { resolve } from 'node:path'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { Program, runShop, shopFolder } from '../shop/shop-process.ts'
import { codeBlocks, withoutComments } from './markdown.ts'

const CLI = resolve('dist/cli/main.js')
/** The lab's server runs in test/lab, the shop on external engines in test/shop, and `npm ci` in the gate. */
const ELSEWHERE = /^(npm run|npx fenbu) lab$|--engines |^npm ci$/
const STARTS_SERVER = /^(npm start( -- --cluster \d)?|npx fenbu server)$/
/** These commands demonstrate a failure. All others exit with 0. */
const FAILURES = [
  [/--shrink/, /VIOLATED/],
  [/mq publish .*nowhere/, /not routed to any queue/],
] as const

let folder: Awaited<ReturnType<typeof shopFolder>>
beforeEach(async () => {
  folder = await shopFolder()
})
afterEach(() => folder.remove())

test('the Chinese concept pages have the commands of the English ones', () => {
  expect(sessionsOf('docs/zh-CN/concepts')).toEqual(sessionsOf('docs/concepts'))
})

test.each(sessionsOf('docs/concepts'))('%s', { timeout: 300_000 }, async (session) => {
  const [first, ...others] = session.split('\n')
  if (!STARTS_SERVER.test(first)) return check(first)
  const isShop = first.startsWith('npm start')
  const server = isShop
    ? runShop(folder.path, ...first.split(' ').slice(3))
    : new Program('../../../dist/cli/main.js', ['server', '--port', '0'], folder.path)
  try {
    const [, gateway] = isShop ? await server.printed(/curl -s -X POST (http:\S+)\/orders[\s\S]*Ctrl-C/) : []
    const [, port] = await server.printed(isShop ? /registry is at \S+:(\d+)/ : /127\.0\.0\.1:(\d+)/)
    for (const command of others)
      check(
        command
          .replace('curl -s', 'curl -sS --fail')
          .replace('http://127.0.0.1:8080', gateway)
          .replace('PORT', port)
          .replace('mq publish', `mq publish --url fenbu://127.0.0.1:${port}`),
      )
  } finally {
    await server.interrupt()
  }
  expect((await server.ended).code).toBe(0)
})

/** The distinct commands of a folder's pages. One that starts a server is joined by the rest of its block. */
function sessionsOf(pages: string): string[] {
  const sessions = readdirSync(pages)
    .flatMap((name) => codeBlocks(`${pages}/${name}`))
    .filter(({ language }) => language === 'sh')
    .flatMap(({ code }) => {
      const commands = withoutComments(code)
        .trim()
        .split('\n')
        .filter((command) => !ELSEWHERE.test(command))
      return STARTS_SERVER.test(commands[0] ?? '') ? [commands.join('\n')] : commands
    })
  return [...new Set(sessions)]
}

/** Runs a command without npm, which would build first, and on free ports. A benchmark makes its short run. */
function check(command: string): void {
  const direct = command
    .replace(/^npm start --/, `node "${resolve('examples/shop/dist/main.js')}" --port 0`)
    .replace(/^npm run bench --( \w+)/, `node "${resolve('bench/main.js')}"$1 --quick`)
    .replace(/^npm run (\w+)( --silent)?( --(?= ))?/, `node "${resolve('scripts')}/$1.js"`)
    .replace(/^npx fenbu/, `node "${CLI}"`)
  const { status, stdout, stderr } = spawnSync('sh', ['-c', direct], { cwd: folder.path, encoding: 'utf8' })
  const [, failure] = FAILURES.find(([pattern]) => pattern.test(command)) ?? []
  expect(status, `${command}\n${stdout}${stderr}`).toBe(failure ? 1 : 0)
  expect(stdout + stderr).toMatch(failure ?? /\S/)
}
