// A real group of QuarkDB passes the same cases as its stand-in.
import { declareCases } from '../../tc-core/storage/redis/quarkdb-cases.ts'
import { QuarkDbServers } from './servers.ts'
import { withQuarkDb } from './with-quarkdb.ts'

declareCases(withQuarkDb, withQuarkDb, QuarkDbServers.start)
