// Buys, and is killed with -9 on the way.
import { Shop } from './shop.js'

const { folder, mode, options, when } = JSON.parse(process.argv[2])
const die = () => process.kill(process.pid, 'SIGKILL')
const shop = await Shop.open(folder)
await shop.connect(async () => {
  throw new Error('the broker is down')
})
shop.reached = (moment) => {
  if (moment === when) die()
  if (moment !== 'before the commit' || when !== 'between the two commits') return
  // The orders database receives the commit, and the stock database does not.
  shop.stock.participant.complete = () => {}
  setInterval(async () => (await shop.books()).orders > 0 && die(), 5)
}
await shop.buy(mode, options)
if (when === 'after the commit') {
  await shop.transactions.flush()
  die()
}
