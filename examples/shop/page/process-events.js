import { element, find, setText, showList } from './dom.js'
import { clock } from './orders.js'
import { words } from './words.js'

const list = find('#happenings')

export function showProcessEvents({ happenings }) {
  const shown = happenings.filter(({ state }) => state !== 'starting')
  showList(list, shown, ({ atMs, name, state }) => `${atMs} ${name} ${state}`, makeLine)
}

function makeLine({ state }) {
  const time = element('time')
  const text = element('span')
  const node = element('li', { 'data-state': state }, time, text)
  return {
    node,
    update({ atMs, name, pid }) {
      setText(time, clock(atMs))
      setText(text, words().happened[state](name, pid))
    },
  }
}
