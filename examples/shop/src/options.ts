import { parseArgs } from 'node:util'
import { type Engines, readEngines } from './engines.ts'
import { MODE_NAMES, type ModeName } from './modes/mode.ts'

const SHAPES = ['services', 'monolith'] as const

/** What the command line of `npm start` asks for. */
export interface ShopOptions {
  /** What is used instead of a fenbu server and SQLite files of its own. */
  readonly engines: Engines
  /** How an order and its goods are written together. */
  readonly mode: ModeName
  /** Each order holds the lock of its item. */
  readonly lock: boolean
  /** The number of databases over which the orders are sharded; 0 if they are not. */
  readonly shards: number
  /** A process for each role, or one for all. */
  readonly shape: (typeof SHAPES)[number]
  /** So many fenbu servers of its own keep the registry together. Undefined: one does, or that of an earlier run. */
  readonly cluster: number | undefined
  /** The gateway's port; another one is taken when it is in use. */
  readonly port: number
  /** Orders to place under chaos; undefined: stay open for customers. */
  readonly orders: number | undefined
  /** Orders of a burst that comes directly, and again through the queue. */
  readonly burst: number | undefined
  /** Every process is killed in turn while orders are placed, and some are frozen; half of the orders are for later. */
  readonly chaos: boolean
  readonly exit: boolean
  /** Of every choice of the chaos. */
  readonly seed: number
  /** Orders under way at once. */
  readonly concurrency: number
  /** Of each item, when the shop opens. */
  readonly stock: number
  /** Name of the run: its books and its list of accepted orders. */
  readonly run: string
  /** Where letters to customers go: `log`, or the URL of a mail server. */
  readonly mail: string
}

export const HELP = `The shop: two providers of StockService, two of OrderService, an HTTP gateway, and three processes that buy,
ship and tell customers what was ordered to be bought later.

  npm start                                        open the shop; Ctrl-C closes it
  npm start -- --orders 200 --exit                 place 200 orders while providers are killed, then close
  npm start -- --orders 1000 --exit --chaos        the same while every process is killed in turn, and some are frozen
  npm start -- --cluster 3 --orders 200 --exit     the same on three servers, each of which is killed, too
  npm start -- --burst 5000                        the same burst directly and through the queue, with a plot
  npm start -- --mode tcc                          another kind of transaction over orders and stock
  npm start -- --shape monolith                    the same code as one process
  npm start -- --engines zookeeper://HOST,amqp://HOST,postgres://HOST/shop    on ZooKeeper, RabbitMQ and PostgreSQL
  npm run shop:audit -- --json                     recount the last run from its books

Options
  --engines URL,URL  coordinator (fenbu://… or zookeeper://…) and message broker (amqp://… or amqps://…) to use; a fenbu
                     server of its own does what is not named. Orders and stock are in two SQLite files of the run, or in
                     the two databases that are named (postgres://…, sqlite://FILE; the second, for the stock, may be
                     MariaDB: mysql://…), or in two schemas of a single postgres://…
  --mode MODE        how an order and its goods are written together: xa, tcc, saga or message (saga)
  --lock             each order holds the lock of its item, and the books check its fencing token
  --shards N         keep the orders through fenbu/dal in N databases (2 to 8) with two tables each: SQLite files, or
                     schemas of the postgres://… for the orders
  --shape SHAPE      services: a process for each role (default); monolith: one for all of them and the server
  --cluster N        keep registry and locks on N fenbu servers, 3 or 5, which outlive the loss of 1 or 2; one more does
                     the messages
  --port N           port of the gateway on 127.0.0.1 (8080; a free one if it is taken)
  --orders N         orders to place through the gateway while order providers are killed with SIGKILL
  --chaos            with --orders: kill every process in turn, freeze some for a while, and let half of the orders be bought
                     later
  --burst N          orders that come at once: first directly, then through the queue, to the same providers, which work
                     on a few at a time; closes the shop and ends with one line of JSON
  --exit             close when the orders are placed, and end with one line of JSON
  --concurrency N    orders under way at once (8; of a burst 200)
  --mail URL         how customers are told: smtp://user:password@host:port/to@address; default: a file of the run
  --seed N           of the choices whom to kill and when (random; printed)
  --stock N          pieces of each item when the shop opens (1000000)
  --run NAME         name of the run (from the time); its books and list are in .fenbu/shop/NAME, or, with
                     --engines, in the schemas orders_NAME and stock_NAME. An earlier name opens its books again
  --help             this text

SHOP_ENGINES and SHOP_MAIL are the defaults of --engines and --mail. Use them for URLs with passwords: every user of a
machine can read a command line.
`

/** Reads the command line; throws with a message for the user. */
export function readShopOptions(args: readonly string[], now: Date): ShopOptions | 'help' {
  const { values } = parseArgs({
    args: [...args],
    options: {
      engines: { type: 'string' },
      mode: { type: 'string' },
      lock: { type: 'boolean' },
      shape: { type: 'string' },
      shards: { type: 'string' },
      cluster: { type: 'string' },
      port: { type: 'string' },
      orders: { type: 'string' },
      burst: { type: 'string' },
      exit: { type: 'boolean' },
      chaos: { type: 'boolean' },
      concurrency: { type: 'string' },
      seed: { type: 'string' },
      stock: { type: 'string' },
      run: { type: 'string' },
      mail: { type: 'string' },
      help: { type: 'boolean', short: 'h' },
    },
  })
  if (values.help) return 'help'
  const orders = values.orders === undefined ? undefined : whole('--orders', values.orders, 1, 1_000_000)
  const burst = values.burst === undefined ? undefined : whole('--burst', values.burst, 1, 100_000)
  if (orders !== undefined && burst !== undefined)
    throw new Error('--orders and --burst are two runs; give one of them')
  if (values.chaos && orders === undefined) throw new Error('--chaos is for --orders; give a number of them')
  const { SHOP_ENGINES, SHOP_MAIL } = process.env
  const urls = values.engines ?? (SHOP_ENGINES || undefined)
  const engines = urls === undefined ? { coordination: undefined, mq: undefined } : readEngines(urls)
  const cluster = values.cluster === undefined ? undefined : clusterSize(values.cluster)
  if (cluster !== undefined && engines.coordination !== undefined)
    throw new Error('--cluster starts coordinators, and --engines names one; leave one of them out')
  const shape = oneOf('--shape', values.shape ?? 'services', SHAPES)
  if (cluster !== undefined && shape === 'monolith')
    throw new Error(
      '--cluster starts several servers, and --shape monolith one process; leave one of them out',
    )
  return {
    engines,
    mode: oneOf('--mode', values.mode ?? 'saga', MODE_NAMES),
    lock: values.lock ?? false,
    shards: values.shards === undefined ? 0 : whole('--shards', values.shards, 2, 8),
    shape,
    cluster,
    orders,
    burst,
    chaos: values.chaos ?? false,
    exit: values.exit ?? burst !== undefined,
    mail: mailUrl(values.mail ?? (SHOP_MAIL || 'log')),
    port: whole('--port', values.port ?? '8080', 0, 65_535),
    concurrency: whole('--concurrency', values.concurrency ?? (burst === undefined ? '8' : '200'), 1, 256),
    seed: whole('--seed', values.seed ?? String(Math.floor(Math.random() * 1_000_000)), 0, 2 ** 32),
    stock: whole('--stock', values.stock ?? '1000000', 0, 1_000_000_000),
    run: runName(values.run ?? `run-${now.toISOString().replace(/\D/g, '').slice(0, 17)}`),
  }
}

export function whole(name: string, text: string, min: number, max: number): number {
  const value = Number(text)
  if (!/^\d+$/.test(text) || value < min || value > max)
    throw new Error(`${name} is ${JSON.stringify(text)}; allowed: a whole number from ${min} to ${max}`)
  return value
}

export function oneOf<Word extends string>(name: string, text: string, words: readonly Word[]): Word {
  const word = words.find((one) => one === text)
  if (word === undefined) throw new Error(`${name} is ${JSON.stringify(text)}; allowed: ${words.join(', ')}`)
  return word
}

/** An even number outlives no more than the odd one below it. */
function clusterSize(text: string): number {
  if (!['3', '5'].includes(text)) throw new Error(`--cluster is ${JSON.stringify(text)}; allowed: 3 or 5`)
  return Number(text)
}

function mailUrl(given: string): string {
  const text = given.trim()
  if (text !== 'log' && !(/^smtps?:\/\/[^/?#]+\/[^/]+@[^/]+$/i.test(text) && URL.canParse(text)))
    throw new Error(
      '--mail is no URL of a mail server with an address; allowed: smtp://user:password@host:port/to@address, with the password percent-encoded',
    )
  return text
}

/** It names a folder, a node, and schemas, for which PostgreSQL has 63 bytes. */
function runName(name: string): string {
  if (!/^[A-Za-z0-9][A-Za-z0-9_-]{0,55}$/.test(name))
    throw new Error(`--run is ${JSON.stringify(name)}; allowed: 1 to 56 of A-Z a-z 0-9 _ -`)
  return name
}
