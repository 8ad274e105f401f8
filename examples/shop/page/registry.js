import { element, find, setAttribute, setText, showList } from './dom.js'
import { words } from './words.js'

const container = find('#registry')

/** Shows the gateway's view of the registry, and marks instances whose process has exited. */
export function showRegistry({ registry, processes }) {
  const running = new Set(processes.filter(({ state }) => state !== 'down').map(({ pid }) => String(pid)))
  const supervised = processes.length > 0
  const services = registry.services.map((service) => ({
    ...service,
    instances: service.instances.map((instance) => ({
      ...instance,
      gone: supervised && instance.pid !== '' && !running.has(instance.pid),
    })),
  }))
  showList(
    container,
    [{ service: '', notes: registry.notes }, ...services],
    ({ service }) => service,
    ({ service }) => (service === '' ? makeNotes() : makeService(service)),
  )
}

function makeNotes() {
  const node = element('p', { class: 'note' })
  return {
    node,
    update({ notes }) {
      setText(node, notes.join(' · '))
      node.hidden = notes.length === 0
    },
  }
}

function makeService(service) {
  const quiet = element('span', { class: 'quiet' })
  const headings = ['instance', 'address', 'version', 'state'].map((key) => ({
    key,
    node: element('th', { scope: 'col' }),
  }))
  const rows = element('tbody')
  const empty = element('p', { class: 'empty' })
  const node = element(
    'div',
    { class: 'service', 'data-service': service },
    element('h3', {}, service, ' ', quiet),
    element('table', {}, element('thead', {}, element('tr', {}, ...headings.map((one) => one.node))), rows),
    empty,
  )
  return {
    node,
    update({ source, revision, instances }) {
      setAttribute(node, 'data-source', source)
      setText(quiet, `${words().source[source] ?? source} · ${words().revision(revision)}`)
      for (const { key, node: heading } of headings) setText(heading, words()[key])
      const sorted = [...instances].sort((a, b) => a.name.localeCompare(b.name))
      showList(rows, sorted, ({ id }) => id, makeRow)
      setText(empty, instances.length === 0 ? words().noneListed : '')
    },
  }
}

function makeRow() {
  const cells = Array.from({ length: 4 }, () => element('td'))
  const node = element('tr', {}, ...cells)
  return {
    node,
    update({ name, pid, address, version, state, gone }) {
      const shown = gone ? words().listedGone : state === 'up' ? words().listed : words().listedDraining
      setAttribute(node, 'data-state', gone ? 'gone' : state)
      for (const [n, text] of [`${name}/${pid}`, address, version, shown].entries()) setText(cells[n], text)
    },
  }
}
