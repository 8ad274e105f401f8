import { extension } from './extension.ts'

extension('mysql')
