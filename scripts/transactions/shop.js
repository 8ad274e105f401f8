import { connect, openSqlite } from '../../dist/transaction/index.js'

/** Orders in one file, and two pieces of one item in another. */
export class Shop {
  /** Called at each stage of a purchase. */
  reached = () => {}

  static async open(folder) {
    const shop = Object.assign(new Shop(), { folder })
    for (const name of ['orders', 'stock', 'log'])
      shop[name] = await openSqlite(`sqlite:${folder}/${name}.db`)
    return shop
  }

  async furnish() {
    await this.orders.query('create table orders (number integer primary key)')
    await this.stock.query('create table shelf as select 2 as free, 0 as reserved, 0 as sold')
  }

  /** Connects, which also recovers dead processes. `publish` stands in for a broker. */
  async connect(publish = async () => {}) {
    const { log, orders, stock } = this
    this.ordered = { name: 'ordered', publish }
    this.transactions = await connect({
      log,
      databases: { orders, stock },
      keys: { database: orders },
      service: 'shop',
      topics: [this.ordered],
      leaseMs: 300,
    })
    const move = (from, to) => this.transactions.guarded(stock, (tx) => this.move(tx, from, to))
    this.steps = {
      saga: this.transactions.step('take', { action: move('free', 'sold'), cancel: move('sold', 'free') }),
      tcc: this.transactions.step('reserve', {
        action: move('free', 'reserved'),
        confirm: move('reserved', 'sold'),
        cancel: move('reserved', 'free'),
      }),
    }
  }

  /** Resolves with the number of the order. */
  buy(mode, options = {}) {
    return this.transactions.run(options, async (tx) => {
      if (mode === 'xa') await this.move(tx, 'free', 'sold')
      else if (mode === 'message') await tx.publish(this.ordered, {})
      else await tx.call(this.steps[mode], {})
      this.reached('before the order')
      const { rows } = await (await tx.use(this.orders)).query(
        'insert into orders default values returning number',
      )
      this.reached('before the commit')
      return rows[0].number
    })
  }

  /** False if there is no such piece. */
  async move(tx, from, to) {
    const text = `update shelf set ${from} = ${from} - 1, ${to} = ${to} + 1 where ${from} > 0`
    return (await (await tx.use(this.stock)).query(text)).rowCount > 0
  }

  /** The counts that plain reads see. */
  async books() {
    const orders = await this.orders.query('select count(*) as orders from orders')
    const shelf = await this.stock.query('select sold, reserved, free from shelf')
    return { ...orders.rows[0], ...shelf.rows[0] }
  }

  async close() {
    await this.transactions?.close()
    for (const file of [this.orders, this.stock, this.log]) await file.close()
  }
}
