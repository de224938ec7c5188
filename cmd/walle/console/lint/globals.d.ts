import library from "uplot";

// The overview loads uPlot as a classic script, which defines this global.
declare global {
  const uPlot: typeof library;
  type uPlot = library;
  namespace uPlot {
    type AlignedData = library.AlignedData;
    type Options = library.Options;
    type Series = library.Series;
  }
}
