import { conceptOf, conceptPath } from './concepts.js'
import { find, make } from './dom.js'
import { words } from './words.js'

/** The address of the manual. Only the site's copy of the lab has one. */
const MANUAL = document.documentElement.dataset.manual

/**
 * Links to the learning path, and to the explanation of the current scenario. A lab without the site names the
 * file of that explanation, which comes with the package.
 *
 * @param {{ name: string } | undefined} scenario
 */
export function showManualLinks(scenario) {
  const language = document.documentElement.lang
  if (MANUAL) {
    const href = `${MANUAL}${conceptPath('learning-path', language)}.html`
    find('#to-manual').replaceChildren(make('a', { href }, words().manual))
    find('#to-manual').hidden = false
  }
  if (!scenario) return

  const { path, heading, anchor } = conceptOf(scenario.name, language)
  const target = MANUAL ? make('a', { href: `${MANUAL}${path}.html#${anchor}` }, heading) : `docs/${path}.md`
  find('#concept').replaceChildren(words().explainedIn, target)
}
