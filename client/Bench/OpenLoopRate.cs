using System.Diagnostics.CodeAnalysis;
using System.Globalization;

namespace OrleansPbft.ClientConsole.Bench;

/// <summary>
/// How many requests an open loop begins in a second. This is a number, or a multiple of the rate that closed loops
/// have just reached.
/// </summary>
/// <param name="Value">The number or the multiple.</param>
/// <param name="IsMultiple">Whether it is a multiple.</param>
internal readonly record struct OpenLoopRate(double Value, bool IsMultiple)
{
    /// <summary>The largest value.</summary>
    public const double Max = 1e7;

    /// <summary>Reads <c>5x</c> or <c>20000</c>.</summary>
    public static bool TryParse(string text, [NotNullWhen(true)] out OpenLoopRate? rate)
    {
        var isMultiple = text.EndsWith('x');
        rate =
            double.TryParse(
                isMultiple ? text[..^1] : text,
                NumberStyles.AllowDecimalPoint,
                CultureInfo.InvariantCulture,
                out var value
            ) && value is > 0 and <= Max
                ? new(value, isMultiple)
                : null;
        return rate is not null;
    }

    /// <summary>The rate of all clients together, in requests per second.</summary>
    public double PerSecond(double capacity) => IsMultiple ? Value * capacity : Value;
}
