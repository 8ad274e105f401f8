import { element, find, setAttribute, setText, showList } from './dom.js'
import { words } from './words.js'

const container = find('#governance')

/** Shows the avoided instances, and the counts of retries, rate-limited calls and fallbacks. */
export function showGovernance({ governance }) {
  const { avoided, retried, limited, degraded } = governance
  const lines = [
    ...avoided.map((one) => ({ ...one, key: `${one.caller} ${one.instance}` })),
    ...(avoided.length === 0 ? [{ key: 'calm' }] : []),
    { key: 'counts', counts: [retried, limited, degraded] },
  ]
  showList(container, lines, ({ key }) => key, makeLine)
}

function makeLine() {
  const node = element('p')
  return {
    node,
    update({ caller, instance, reason, counts }) {
      setAttribute(node, 'class', reason === undefined ? 'quiet' : 'note')
      if (reason !== undefined)
        setText(node, words().avoids(caller, instance, words().unhealthyReason[reason] ?? reason))
      else setText(node, counts === undefined ? words().noneAvoided : words().decisions(...counts))
    },
  }
}
