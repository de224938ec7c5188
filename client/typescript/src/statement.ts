// The statements that a program writes by itself.

import { UnknownOutcome } from "./errors.js";
import { now } from "./lease.js";
import { Temporary } from "./nodes.js";
import type { Session } from "./session.js";
import type { Result, Warning } from "./types.js";
import { encode } from "./values.js";

const QUOTES_AND_COMMENTS =
  /\b[Ee]'(?:\\.|''|[^'\\])*'|'[^']*'|"[^"]*"|(?<![\w$])(\$(?!\d)\w*\$).*?\1|--[^\n]*|\/\*.*?\*\//gs;
const BYTE_ORDER_MARK = /^\uFEFF/; // some editors begin a file with it
const READS = /^(SELECT|WITH(?!.*\bINSERT\b))\b/i;
const DEFINES = /^(CREATE (STREAM|CONSUMER|TABLE|(UNIQUE )?INDEX) IF NOT EXISTS|(EXPLAIN )?CREATE OR ALTER)\b/i;

/** Returns for each statement of a text whether it does no harm to run it twice. */
export function repeatable(sql: string): boolean[] {
  const statements = sql.replace(QUOTES_AND_COMMENTS, " ").replace(/\s+/g, " ").split(";").map((each) => each.trim());
  return statements.filter(Boolean).map((each) => READS.test(each) || DEFINES.test(each));
}

/** Runs statements until the session's deadline or signal. Without `repeat`, they are sent at most once. */
export async function run<R>(session: Session, sql: string, given: unknown[], repeat: boolean): Promise<Result<R>> {
  const params = (given ?? []).map((value, i) => encode(value, undefined, `parameter $${i + 1}`));
  const attempt = async (): Promise<Result<R>> => {
    await session.open();
    const warnings: Warning[] = [];
    session.on("warning", (warning) => warnings.push(warning));
    try {
      return { rows: await session.query<R>(sql.replace(BYTE_ORDER_MARK, ""), params), warnings };
    } catch (cause) {
      if (repeat || !(cause instanceof Temporary)) throw cause;
      throw new UnknownOutcome(`the statement may have run: ${cause.message}`, { cause: cause.cause });
    } finally {
      session.removeAllListeners("warning");
    }
  };
  return session.nodes.retry(attempt, () => (session.signal?.throwIfAborted(), now() >= session.deadline));
}
