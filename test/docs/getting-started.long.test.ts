import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { createInterface } from 'node:readline'
import { expect, it, onTestFinished } from 'vitest'
import { codeBlocks } from './markdown.ts'

const blocks = codeBlocks('docs/guide/getting-started.md')

it('the getting-started guide leads to two services in separate processes', {
  timeout: 120_000,
}, async () => {
  // Inside the repository, so that `fenbu` resolves to the package.
  mkdirSync('.fenbu', { recursive: true })
  const cwd = resolve(mkdtempSync('.fenbu/getting-started-'))
  onTestFinished(() => rmSync(cwd, { recursive: true }))
  for (const { code } of blocks.filter(({ language }) => language === 'typescript'))
    writeFileSync(join(cwd, /^\/\/ (\S+)/.exec(code)![1]!), code)
  const compile = blocks.find(({ code }) => code.startsWith('npx tsc '))!.code.split(' ')
  // The guide's project has no tsconfig.json, but this directory lies below one.
  execFileSync(resolve('node_modules/.bin/tsc'), [...compile.slice(2), '--ignoreConfig'], { cwd })

  const env: NodeJS.ProcessEnv = { ...process.env, XDG_CACHE_HOME: cwd }
  const start = (...args: string[]) => {
    const child = spawn(process.execPath, args, { cwd, env, stdio: ['ignore', 'pipe', 'inherit'] })
    const exited = once(child, 'exit')
    const lines = createInterface(child.stdout)[Symbol.asyncIterator]()
    const stop = (signal: NodeJS.Signals) => {
      child.kill(signal)
      return exited
    }
    onTestFinished(async () => void (await stop('SIGKILL')))
    return { nextLine: async () => (await lines.next()).value as string, stop }
  }

  const server = start(resolve('dist/cli/main.js'), 'server', '--port', '0')
  env['FENBU_URL'] = /fenbu:\/\/\S+/.exec(await server.nextLine())![0]
  const stock = start('stock.mjs')
  const order = start('order.mjs')
  expect(await stock.nextLine()).toBe('stock is ready')
  expect(await order.nextLine()).toBe('order is ready')

  expect(await start('buy.mjs').nextLine()).toMatch(/^order \d+ placed, 1 left$/)
  expect(await order.nextLine()).toMatch(/^delivering keyboard for order \d+$/)
  expect(await start('buy.mjs').nextLine()).toBe('sold out, 1 left')
  expect(await Promise.all([stock.stop('SIGTERM'), order.stop('SIGINT')])).toEqual([
    [0, null],
    [0, null],
  ])
})
