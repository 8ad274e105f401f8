import { fork } from 'node:child_process'
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'

const TIMEOUT_MS = 60_000

export const SCENES = {
  async xa(shop) {
    await crash(shop, 'xa', 'between the two commits')
    await show(shop, 'not prevented: a reader sees half of it')
    await shop.connect()
    await show(shop, 'survived: the next process commits the rest')
  },

  async key(shop) {
    const asked = { key: 'request-1', request: 'a keyboard' }
    await crash(shop, 'xa', 'between the two commits', asked)
    await shop.connect()
    const numbers = await Promise.all([shop.buy('xa', asked), shop.buy('xa', asked)])
    await show(shop, `survived: two retries get order ${numbers.join(' and order ')}`)
    const refusal = await shop.buy('xa', { ...asked, request: 'a mouse' }).catch(({ code }) => code)
    await show(shop, `another request under that key: ${refusal}`)
    const number = await shop.buy('xa', { ...asked, key: 'request-2' })
    await show(shop, `not prevented: a new key makes it order ${number}`)
  },

  saga: (shop) => undone(shop, 'saga', 'a piece is sold without an order'),

  tcc: (shop) => undone(shop, 'tcc', 'a piece is kept from other buyers'),

  async message(shop) {
    await crash(shop, 'message', 'after the commit')
    await show(shop, 'the broker was down, so the event is not published')
    const broker = []
    await shop.connect(async (event, context) => void broker.push([event, context]))
    const take = shop.transactions.idempotent('take', shop.stock, (_, tx) => shop.move(tx, 'free', 'sold'))
    const deliver = async (events) => {
      await until(() => broker.length >= events)
      for (const message of [...broker, ...broker]) await take(...message)
    }
    await deliver(1)
    await show(shop, 'survived: the next process sends it; it arrives twice')
    await Promise.all([shop.buy('message'), shop.buy('message')])
    await deliver(3)
    await show(shop, 'not prevented: two more orders for the last piece')
  },
}

async function undone(shop, mode, meanwhile) {
  await crash(shop, mode, 'before the order')
  await show(shop, `not prevented: ${meanwhile}`)
  await shop.connect()
  await until(async () => (await shop.books()).free === 2)
  await show(shop, 'survived: the next process compensates the step')
}

async function crash({ folder }, mode, when, options) {
  const victim = fork(new URL('victim.js', import.meta.url), [
    JSON.stringify({ folder, mode, options, when }),
  ])
  const [code, signal] = await once(victim, 'exit')
  if (signal !== 'SIGKILL') throw new Error(`the buyer exited by itself, with code ${code}`)
  console.log(`a process buys one of two pieces, and is killed with -9 ${when}`)
}

async function show(shop, text) {
  const books = Object.entries(await shop.books()).map((entry) => entry.join(' '))
  console.log(`${text.padEnd(56)}${books.join(', ')}`)
}

async function until(isSo) {
  const endMs = performance.now() + TIMEOUT_MS
  while (!(await isSo())) {
    if (performance.now() > endMs) throw new Error(`condition not met after ${TIMEOUT_MS} ms: ${isSo}`)
    await sleep(20)
  }
}
