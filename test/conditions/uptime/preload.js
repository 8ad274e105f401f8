import { register } from 'node:module'

register('./small-bounds.js', import.meta.url)
