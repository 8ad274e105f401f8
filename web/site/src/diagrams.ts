import { createHash } from 'node:crypto'
import mermaid from 'mermaid'

const BLOCK = /^```mermaid\n([\s\S]*?)^```$/gm
const THEMES = { light: 'default', dark: 'dark' } as const

/** The widths, in pixels, for which Mermaid lays a diagram out. It may turn a flowchart that is wider. */
const WIDTHS = { wide: 1000, narrow: 440 }

/** With Mermaid's own margins, five parties are wider than a page. */
const SEQUENCE = { width: 90, height: 40, actorMargin: 20, diagramMarginX: 16, mirrorActors: false }

/**
 * Replaces the Mermaid blocks of a page by images for both colour schemes, and passes each image to `save`. The browser
 * then needs no Mermaid, and a syntax error fails the build.
 */
export async function drawDiagrams(
  page: string,
  markdown: string,
  save: (path: string, svg: string) => void,
): Promise<string> {
  async function draw(code: string, scheme: keyof typeof THEMES, availableWidth: number) {
    const { svg, width, height } = await mermaid
      .render('diagram', code, { availableWidth, config: { theme: THEMES[scheme], sequence: SEQUENCE } })
      .catch((cause: Error) => {
        throw new Error(`A diagram of ${page} is invalid: ${cause.message}`, { cause })
      })
    const path = `/diagrams/${createHash('sha256').update(svg).digest('hex').slice(0, 16)}.svg`
    save(path, svg)
    return { path, width, size: `width="${Math.ceil(width)}" height="${Math.ceil(height)}"` }
  }

  let result = markdown
  for (const [block, code = ''] of markdown.matchAll(BLOCK)) {
    // The source names every party and message, so it serves as the alternative text.
    const alt = code.replace(/\s+/g, ' ').replace(/["&<>]/g, (character) => `&#${character.charCodeAt(0)};`)

    let html = ''
    for (const scheme of ['light', 'dark'] as const) {
      const wide = await draw(code, scheme, WIDTHS.wide)
      const narrow = await draw(code, scheme, WIDTHS.narrow)
      html += `<div class="diagram for-${scheme}" style="--wide: ${wide.width}px; --narrow: ${narrow.width}px"><picture>
<source media="(max-width: 640px)" srcset="${narrow.path}" ${narrow.size}>
<img src="${wide.path}" ${wide.size} alt="${alt}">
</picture></div>\n`
    }
    result = result.replace(block, () => html)
  }
  return result
}
