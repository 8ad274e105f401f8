import { parseArgs } from 'node:util'
import { MODE_NAMES, type ModeName } from '../modes/mode.ts'
import { type Engines, readEngines } from '../run/engines.ts'

const SHAPES = ['services', 'monolith'] as const
export const CONSENSUS_NAMES = ['raft', 'zab', 'paxos'] as const

/** The parsed command line of `npm start`. */
export interface ShopOptions {
  /** External engines that replace the run's own fenbu server and SQLite files. */
  readonly engines: Engines
  /** The transaction mode. */
  readonly mode: ModeName
  /** Each order holds the lock of its item. */
  readonly lock: boolean
  /** The number of databases over which the orders are sharded; 0 if they are not. */
  readonly shards: number
  /** A process for each role, or one for all. */
  readonly shape: (typeof SHAPES)[number]
  /** Number of fenbu servers in the cluster. If undefined: one, or as many as the reopened run had. */
  readonly cluster: number | undefined
  /** The cluster's consensus protocol. If undefined: Raft, or the protocol that the reopened run had. */
  readonly consensus: (typeof CONSENSUS_NAMES)[number] | undefined
  /** The gateway's port; another one is taken when it is in use. */
  readonly port: number
  /** The console's port. If undefined, the console chooses it. */
  readonly consolePort: number | undefined
  /** Orders to place under chaos; undefined: stay open for customers. */
  readonly orders: number | undefined
  /** Size of a burst, which is placed directly and then through the queue. */
  readonly burst: number | undefined
  /** Kills every process in turn, freezes some, and makes half of the orders asynchronous. */
  readonly chaos: boolean
  readonly exit: boolean
  /** Seed of the fault injection. */
  readonly seed: number
  /** Number of orders in flight. */
  readonly concurrency: number
  /** Initial stock of each item. */
  readonly stock: number
  /** Name of the run, which identifies its databases and files. */
  readonly run: string
  /** Destination of notifications: `log`, or the URL of a mail server. */
  readonly mail: string
}

export const HELP = `The example shop: two StockService providers, two OrderService providers, an HTTP gateway, and three queue
consumers that place, ship and notify asynchronous orders.

  npm start                                        run the shop until Ctrl-C
  npm start -- --orders 200 --exit                 place 200 orders while providers are killed, then exit
  npm start -- --orders 1000 --exit --chaos        the same while every process is killed in turn and some are frozen
  npm start -- --cluster 3 --orders 200 --exit     the same on three servers, each of which is killed too
  npm start -- --burst 5000                        peak shaving: one burst directly and one through the queue, with a plot
  npm start -- --mode tcc                          use another transaction mode
  npm start -- --shape monolith                    run the same code as one process
  npm start -- --engines zookeeper://HOST,amqp://HOST,postgres://HOST/shop    run on ZooKeeper, RabbitMQ and PostgreSQL
  npm start -- --engines mysql://USER@HOST         keep the orders, the stock and the decision log in MySQL or MariaDB
  npm run shop:audit -- --json                     audit the databases of the latest run

Options
  --engines URL,URL  external coordinator (fenbu://… or zookeeper://…), message broker (amqp://… or amqps://…) and
                     databases. A built-in fenbu server and two SQLite files replace those not given. Name two databases,
                     orders first (postgres://…, mysql://…, mariadb://… or sqlite://FILE), or one database server to
                     hold both in two schemas. The decision log is kept with the orders. With redis://…, etcd://…,
                     consul://… or nacos://…, the services register there instead of in the coordinator
  --mode MODE        transaction mode for an order and its stock: xa, tcc, saga or message (default: saga)
  --lock             lock the item of each order, and check the fencing token in the database
  --shards N         shard the orders with fenbu/dal over N databases (2 to 8) of two tables each: SQLite files, or
                     schemas on the database server of the orders
  --shape SHAPE      services: one process for each role (default); monolith: one process for all roles and the server
  --cluster N        run the registry, locks and messages on N fenbu servers (3 or 5, tolerating 1 or 2 failures)
  --consensus NAME   with --cluster: the servers' consensus protocol: raft, zab or paxos (default: raft)
  --port N           port of the gateway on 127.0.0.1 (default: 8080; a free port if it is in use)
  --console-port N   port of the console on 127.0.0.1; 0 picks a free port (default: 4200 if it is free)
  --orders N         place N orders through the gateway while order providers are killed with SIGKILL
  --chaos            with --orders: kill every process in turn, freeze some, and make half of the orders asynchronous
  --burst N          place N orders directly, then N through the queue, with providers of limited concurrency; then
                     print one line of JSON and exit
  --exit             exit after the orders are placed; the last line of output is JSON
  --concurrency N    number of orders in flight (default: 8, or 200 with --burst)
  --mail URL         send notifications through smtp://user:password@host:port/to@address (default: to a log file)
  --seed N           seed of the fault injection (default: random, and printed)
  --stock N          initial stock of each item (default: 1000000)
  --run NAME         name of the run (default: a timestamp). Its data is in .fenbu/shop/NAME or, on a database server, in
                     the schemas orders_NAME and stock_NAME. An existing name reopens that run
  --help             show this help

SHOP_ENGINES and SHOP_MAIL set the defaults of --engines and --mail. Use them for URLs with passwords, because every user
of a machine can read a command line.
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
      consensus: { type: 'string' },
      port: { type: 'string' },
      'console-port': { type: 'string' },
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
    throw new Error('--orders and --burst cannot be combined; leave one of them out')
  if (values.chaos && orders === undefined) throw new Error('--chaos requires --orders; add --orders N')
  const consolePort = values['console-port']
  const { SHOP_ENGINES, SHOP_MAIL } = process.env
  const urls = values.engines ?? (SHOP_ENGINES || undefined)
  const engines = urls === undefined ? { coordination: undefined, mq: undefined } : readEngines(urls)
  const cluster = values.cluster === undefined ? undefined : clusterSize(values.cluster)
  if (cluster !== undefined && engines.coordination !== undefined)
    throw new Error('--cluster starts coordinators, and --engines names one; leave one of them out')
  if (values.consensus !== undefined && cluster === undefined)
    throw new Error('--consensus requires --cluster; add --cluster 3')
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
    consensus:
      values.consensus === undefined ? undefined : oneOf('--consensus', values.consensus, CONSENSUS_NAMES),
    orders,
    burst,
    chaos: values.chaos ?? false,
    exit: values.exit ?? burst !== undefined,
    mail: mailUrl(values.mail ?? (SHOP_MAIL || 'log')),
    port: whole('--port', values.port ?? '8080', 0, 65_535),
    consolePort: consolePort === undefined ? undefined : whole('--console-port', consolePort, 0, 65_535),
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

/** Odd sizes only: an even size tolerates no more failures than the odd size below it. */
function clusterSize(text: string): number {
  if (!['3', '5'].includes(text)) throw new Error(`--cluster is ${JSON.stringify(text)}; allowed: 3 or 5`)
  return Number(text)
}

function mailUrl(given: string): string {
  const text = given.trim()
  if (text !== 'log' && !(/^smtps?:\/\/[^/?#]+\/[^/]+@[^/]+$/i.test(text) && URL.canParse(text)))
    throw new Error(
      '--mail is not an SMTP URL with a recipient; allowed: smtp://user:password@host:port/to@address, with the password percent-encoded',
    )
  return text
}

/** The name becomes a folder, a znode and part of schema names, which PostgreSQL limits to 63 bytes. */
function runName(name: string): string {
  if (!/^[A-Za-z0-9][A-Za-z0-9_-]{0,55}$/.test(name))
    throw new Error(`--run is ${JSON.stringify(name)}; allowed: 1 to 56 of A-Z a-z 0-9 _ -`)
  return name
}
