import { element, find, setText, showList } from './dom.js'
import { words } from './words.js'

/** Shows the sums that the audit compares. */
export function showTotals({ totals }) {
  find('#no-totals').hidden = totals !== undefined
  showList(find('#totals'), totals ? rowsOf(totals) : [], ([name]) => name, makeRow)
}

function rowsOf({ confirmed, delivered, initial, sold, reserved, left }) {
  const difference = sold + reserved + left - initial
  return Object.entries({ confirmed, delivered, initial, sold, reserved, left, difference })
}

function makeRow([name]) {
  const label = element('th', { scope: 'row' })
  const cell = element('td')
  return {
    node: element('tr', { 'data-total': name }, label, cell),
    update([, count]) {
      setText(label, words().totalOf[name])
      setText(cell, String(count))
    },
  }
}
