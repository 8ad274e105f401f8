import { element, find, setAttribute, setText, showList } from './dom.js'
import { currentLanguage, words } from './words.js'

const list = find('#orders')

export function showOrders({ orders }) {
  find('#no-orders').hidden = orders.length > 0
  showList(list, orders, ({ number }) => number, makeOrder)
}

function makeOrder() {
  const time = element('time')
  const item = element('strong')
  const badge = element('span', { class: 'badge' })
  const total = element('span', { class: 'quiet' })
  const stages = element('p', { class: 'stages quiet' })
  const story = element('p', { class: 'story' })
  const attempts = element('ol', { class: 'attempts' })
  const node = element(
    'li',
    { class: 'order' },
    element('div', { class: 'head' }, time, item, badge, total),
    stages,
    story,
    attempts,
  )
  let shown = ''
  return {
    node,
    update(order) {
      const now = JSON.stringify([currentLanguage(), order])
      if (now === shown) return
      shown = now
      setText(time, clock(order.startedMs))
      const name = words().itemName(order.item)
      setText(item, order.quantity === 1 ? name : `${name} × ${order.quantity}`)
      setAttribute(node, 'data-result', kindOf(order))
      setText(badge, words()[order.result === 'pending' ? 'inFlight' : order.result] ?? order.result)
      setText(total, order.totalMs === undefined ? '' : words().ms(rounded(order.totalMs)))
      setText(stages, (order.stages ?? []).map((stage) => words()[stage]).join(' → '))
      setText(story, describeProblems(order))
      attempts.replaceChildren(...attemptsOf(order))
    },
  }
}

export function clock(ms) {
  return new Date(ms).toLocaleTimeString(currentLanguage(), { hour12: false })
}

function kindOf({ result, stages = [] }) {
  if (result === 'pending' || result === 'accepted' || result === 'unknown') return 'pending'
  if (stages.includes('rejected') || result === 'cancelled') return 'refused'
  if (result === 'confirmed' || result === 'unpaid' || stages.length > 0) return 'ok'
  return result === 'sold-out' || result === 'degraded' ? 'refused' : 'failed'
}

/** Describes repeats, skipped instances, retries and fallbacks, each once. Empty if there were none. */
function describeProblems({ unknownCode, repeats, journeys, droppedCalls }) {
  const said = [
    unknownCode && words().endedUnknown(unknownCode),
    repeats > 0 && words().repeated(repeats),
    ...journeys.flatMap(describeCallProblems),
    droppedCalls > 0 && words().droppedCalls(droppedCalls),
  ]
  return distinct(said.filter(Boolean)).join(' · ')
}

/** The rows below show the failed attempts, so only a call that another instance has answered names them here. */
function describeCallProblems({ service, attempts, degraded }) {
  const said = []
  for (const { instance, reason } of attempts[0]?.skipped ?? [])
    said.push(words().skipped(instance, words().unhealthyReason[reason] ?? reason))
  const last = attempts.at(-1)
  const failed = attempts
    .filter(({ result }) => result !== 'ok' && result !== 'withdrawn')
    .map(({ instance, result }) => `${instance} (${result})`)
  if (!last) said.push(words().noInstance(service))
  else if (last.result === 'ok' && failed.length > 0)
    said.push(words().retried(distinct(failed).join(', '), last.instance))
  if (degraded) said.push(words().fallback(service))
  return said
}

/** One row for each method and result, with a bar for each attempt, all on the time scale of the order. */
function attemptsOf({ startedMs, totalMs, journeys }) {
  const ends = journeys.map((trace) => trace.startedMs + trace.totalMs - startedMs)
  const scaleMs = Math.max(0.1, totalMs ?? 0, ...ends)
  const rows = new Map()
  for (const call of journeys) {
    for (const attempt of call.attempts) {
      const key = `${call.service}.${call.method} ${attempt.result}`
      const bar = makeBar(attempt, call.startedMs - startedMs, scaleMs)
      rows.set(key, [...(rows.get(key) ?? []), { call, attempt, bar }])
    }
  }
  return [...rows.values()].map(makeRow)
}

function makeRow(members) {
  const [{ call, attempt: first }] = members
  const { result } = first
  const instances = distinct(members.map(({ attempt }) => attempt.instance)).join(', ')
  const ok = result === 'ok'
  const kind = ok ? 'ok' : result === 'withdrawn' ? 'refused' : 'failed'
  const amount = members.length === 1 ? words().ms(rounded(first.totalMs)) : words().times(members.length)
  return element(
    'li',
    { 'data-result': kind, 'data-caller': call.caller, title: members.map(describeAttempt).join('\n') },
    element('span', { class: 'who' }, element('b', {}, `${call.service}.${call.method}`), ` ${instances}`),
    element('span', { class: 'track', 'aria-hidden': 'true' }, ...members.map(({ bar }) => bar)),
    element('span', { class: 'result' }, `${ok ? '✓' : `✕ ${result}`} ${amount}`),
  )
}

function describeAttempt({ call: { caller, instances, source }, attempt: { result, totalMs, handlerMs } }) {
  const lookup = words().lookup(caller, instances, words().source[source] ?? source)
  return `${lookup}; ${words().attempt(result, rounded(totalMs), rounded(handlerMs))}`
}

function makeBar({ startedAfterMs, totalMs, handlerMs }, callMs, scaleMs) {
  const percent = (ms) => Math.min(100, Math.max(0, (100 * ms) / scaleMs))
  // Start times are whole milliseconds, so clamp the bar to its track.
  const left = percent(Math.min(callMs + startedAfterMs, scaleMs - totalMs))
  const handler = element('i')
  const bar = element('span', { class: 'bar' }, handler)
  bar.style.left = `${left}%`
  bar.style.width = `${Math.min(percent(totalMs), 100 - left)}%`
  handler.style.width = `${Math.min(100, (100 * handlerMs) / Math.max(totalMs, 0.001))}%`
  return bar
}

function rounded(ms) {
  return ms < 10 ? ms.toFixed(1) : String(Math.round(ms))
}

function distinct(values) {
  return [...new Set(values)]
}
