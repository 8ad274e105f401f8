import { element, find, setAttribute, setText, showList } from './dom.js'
import { words } from './words.js'

const breakers = find('#breakers')
const noBreakers = find('#no-breakers')
const limits = find('#limits')

/** Shows the circuit breakers by method and instance, and the limits of each process. */
export function showGovernanceStats({ guards }) {
  const called = guards.flatMap(({ name, called }) =>
    called
      .filter((one) => one.breakers.length > 0)
      .map(({ method, breakers }) => ({ caller: name, method, breakers })),
  )
  showList(breakers, called, ({ caller, method }) => `${caller} ${method}`, makeCalls)
  setText(noBreakers, called.length === 0 ? words().noBreakers : '')
  const limited = guards.flatMap(({ name, called, provided }) => [
    ...called.filter(({ limit }) => limit !== undefined).map((one) => ({ name, ...one })),
    ...provided.map((one) => ({ name, ...one })),
  ])
  showList(
    limits,
    limited,
    ({ name, method, limit }) => `${name} ${method} ${limit !== undefined}`,
    makeLimit,
  )
}

function makeCalls({ caller, method }) {
  const heading = element('h3')
  const rows = element('tbody')
  const node = element(
    'div',
    { 'data-caller': caller, 'data-method': method },
    heading,
    element('table', {}, rows),
  )
  return {
    node,
    update({ breakers: some }) {
      setText(heading, words().callsOf(caller, method))
      const sorted = [...some].sort((a, b) => a.instance.localeCompare(b.instance))
      showList(rows, sorted, ({ instance }) => instance, makeBreaker)
    },
  }
}

function makeBreaker({ instance }) {
  const badge = element('span', { class: 'badge' })
  const counts = element('td')
  const node = element('tr', {}, element('td', {}, instance), element('td', {}, badge), counts)
  return {
    node,
    update({ state, calls, failures, backMs }) {
      setAttribute(node, 'data-breaker', state)
      setText(badge, words().breaker[state])
      const seconds = Math.max(0, Math.ceil(((backMs ?? 0) - Date.now()) / 1000))
      const failureCount = words().failureCount(calls, failures)
      setText(counts, backMs === undefined ? failureCount : `${failureCount} · ${words().nextTrial(seconds)}`)
    },
  }
}

function makeLimit({ name, method, limit: limited }) {
  const who = element('td', {}, `${name} `, element('span', { class: 'quiet' }, method))
  const does = element('td')
  const node = element('tr', { 'data-limit': limited === undefined ? 'provided' : 'called' }, who, does)
  return {
    node,
    update({ limit, running, most, refused, shed }) {
      const labels = words()
      if (limit !== undefined) setText(does, labels.limit(limit.asked - limit.refused, limit.refused))
      else setText(does, labels.admission(running, most, refused, shed))
      const some = limit === undefined ? refused + shed : limit.refused
      setAttribute(does, 'class', some > 0 ? 'note' : '')
    },
  }
}
