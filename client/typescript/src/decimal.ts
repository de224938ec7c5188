/** A number in JSON with more digits than a `number` holds. It is published unchanged; arithmetic rounds it. */
export class Decimal {
  readonly text: string;

  constructor(text: string) {
    if (!/^-?(0|[1-9]\d*)(\.\d+)?(e[+-]?\d+)?$/i.test(text)) throw new SyntaxError(`"${text}" is not a number`);
    this.text = text;
  }

  toString(): string {
    return this.text;
  }

  toJSON(): string {
    return this.text;
  }

  valueOf(): number {
    return Number(this.text);
  }
}
