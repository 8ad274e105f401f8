import { extension } from './extension.ts'

extension('postgres')
extension('mariadb')
