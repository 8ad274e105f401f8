import { slug } from 'github-slugger'
import type { MarkdownOptions, MarkdownRenderer } from 'vitepress'

/** A table cell with more bytes than this gets a wider column. */
const SHORT_CELL_BYTES = 60

/** Makes VitePress read Markdown that was written for GitHub. */
export const MARKDOWN: MarkdownOptions = {
  // The comments of the default dark theme have too little contrast.
  theme: { light: 'github-light', dark: 'github-dark-default' },
  anchor: { slugify: (heading: string): string => slug(heading) },
  // This extension would take a `{ … }` at the end of a line for attributes.
  attrs: { disable: true },
  config(markdown: MarkdownRenderer): void {
    markdown.use(escapeBraces).use(leaveRouterForLab).use(markLongCells)
  },
}

/** Keeps Vue from evaluating `{{ }}`. VitePress does that only for fenced blocks. */
function escapeBraces({ renderer }: MarkdownRenderer): void {
  for (const name of ['text', 'code_inline', 'code_block']) {
    const render = renderer.rules[name]
    if (render) renderer.rules[name] = (...args) => render(...args).replaceAll('{', '&#123;')
  }
}

/** The router would show its 404 page for the lab, which is not one of its pages. It ignores a link with a target. */
function leaveRouterForLab({ core }: MarkdownRenderer): void {
  core.ruler.push('lab-links', ({ tokens }) => {
    for (const token of tokens.flatMap(({ children }) => children ?? []))
      if (token.attrGet('href')?.includes('lab/index.html')) token.attrSet('target', '_self')
  })
}

function markLongCells({ core }: MarkdownRenderer): void {
  core.ruler.push('long-cells', ({ tokens }) => {
    for (const [index, token] of tokens.entries()) {
      if (token.type !== 'td_open') continue
      const text = tokens[index + 1]?.children?.filter(({ type }) => type !== 'html_inline') ?? []
      if (Buffer.byteLength(text.map(({ content }) => content).join('')) > SHORT_CELL_BYTES)
        token.attrSet('class', 'long')
    }
  })
}
