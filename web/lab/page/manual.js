import { conceptOf, conceptPath } from './concepts.js'
import { find, make } from './dom.js'
import { words } from './words.js'

/** The address of the manual. Only the site's copy of the lab has one. */
const MANUAL = document.documentElement.dataset.manual
/** True under `fenbu lab`, which serves the Markdown files of the concept pages. */
const HAS_FILES = 'conceptFiles' in document.documentElement.dataset

/**
 * Links to the learning path, and to the explanation of the current scenario. A static copy without the site
 * only names the file of that explanation, which comes with the package.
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

  find('#concept').replaceChildren(words().explainedIn, referenceTo(conceptOf(scenario.name, language)))
}

/** @param {ReturnType<typeof conceptOf>} concept */
function referenceTo({ path, heading, anchor }) {
  if (MANUAL) return make('a', { href: `${MANUAL}${path}.html#${anchor}` }, heading)

  const file = `docs/${path}.md`
  return HAS_FILES ? make('a', { href: `./${file}` }, file) : file
}
