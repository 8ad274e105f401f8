import { fork } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import type { ShopOptions } from '../cli/options.ts'
import type { Engines } from '../run/engines.ts'
import type { Stores } from '../stores/stores.ts'

export interface ShopConsole {
  /** The address of its page, with the token. Undefined if it has not started; `log` then has the reason. */
  readonly link: string | undefined
  close(): Promise<void>
}

/** Starts `fenbu console` on the engines of a run. The URLs may hold passwords, so it gets them as variables. */
export async function openConsole(
  { coordination, registry, mq = coordination, management }: Engines,
  { log: decisionLog, orders, stock }: Stores['urls'],
  { shards, consolePort }: Pick<ShopOptions, 'shards' | 'consolePort'>,
  log: (line: string) => void,
): Promise<ShopConsole> {
  const isSharded = shards > 0
  const inherited = Object.entries(process.env).filter(
    ([name]) => !/^FENBU_(?:\w*URL|CONSOLE_\w+)$/.test(name),
  )
  const env = {
    ...Object.fromEntries(inherited),
    FENBU_COORDINATION_URL: coordination,
    FENBU_REGISTRY_URL: registry,
    FENBU_MQ_URL: mq,
    // The shards take part in transactions under names of their own.
    ...(!isSharded && {
      FENBU_CONSOLE_LOG: decisionLog,
      FENBU_CONSOLE_DATABASE: `orders=${orders},stock=${stock}`,
    }),
    ...(isSharded && { FENBU_CONSOLE_OUTBOX: `orders=${orders}` }),
    FENBU_CONSOLE_MANAGEMENT: process.env['FENBU_CONSOLE_MANAGEMENT'] ?? management,
    FENBU_CONSOLE_PORT: consolePort?.toString(),
  }
  const child = fork(new URL('../console.js', import.meta.url), ['console', '--write'], {
    env,
    execArgv: [],
    silent: true,
  })
  const exited = once(child, 'exit')
  createInterface({ input: child.stderr! }).on('line', log)
  const [line] = await Promise.race([once(createInterface({ input: child.stdout! }), 'line'), exited])
  return {
    link: typeof line === 'string' ? /http:\S+/.exec(line)?.[0] : undefined,
    async close() {
      child.kill('SIGTERM')
      await exited
    },
  }
}
