namespace OrleansPbft.Simulator.Commands;

/// <summary>One line of a plot, with its dots.</summary>
/// <param name="Colour">The number of its colour, from 0.</param>
/// <param name="IsDashed">Whether the line is dashed and its dots are squares.</param>
/// <param name="Points">n, the measured value, and the value of the formula.</param>
internal sealed record PlotSeries(
    int Colour,
    bool IsDashed,
    IReadOnlyList<(int N, double Measured, double Formula)> Points
);
