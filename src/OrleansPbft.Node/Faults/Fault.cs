using System.Diagnostics.CodeAnalysis;
using System.Globalization;

namespace OrleansPbft.Node;

/// <summary>
/// A fault to inject into a replica: a mode, and its argument if it needs one. Written as <c>lie</c>, <c>drop:0.3</c>
/// or <c>censor:&lt;client&gt;</c>.
/// </summary>
internal sealed record Fault
{
    private static readonly string[] Names =
    [
        .. Enum.GetValues<FaultMode>().Where(static mode => mode != FaultMode.None).Select(NameOf),
    ];

    private Fault(FaultMode mode) => Mode = mode;

    /// <summary>How the modes are written, with their arguments.</summary>
    public static IReadOnlyList<string> Forms { get; } =
    [
        .. Names.Select(static name =>
            name switch
            {
                "censor" => "censor:<client>",
                "drop" => "drop:<rate>",
                _ => name,
            }
        ),
    ];

    public FaultMode Mode { get; }

    /// <summary>The client whose requests are dropped. Only for <see cref="FaultMode.Censor"/>.</summary>
    public ClientId Client { get; private init; }

    /// <summary>The fraction of the replica's messages that is lost, from 0 to 1. Only for <see cref="FaultMode.Drop"/>.</summary>
    public double Rate { get; private init; }

    /// <summary>Creates a fault whose mode needs no argument.</summary>
    /// <exception cref="ArgumentException">The mode needs a client or a rate, or is not valid.</exception>
    public static Fault Of(FaultMode mode) =>
        mode is > FaultMode.None and <= FaultMode.Crash and not (FaultMode.Censor or FaultMode.Drop)
            ? new(mode)
            : throw new ArgumentException($"{mode} is not a mode without an argument.", nameof(mode));

    public static Fault Censor(ClientId client) => new(FaultMode.Censor) { Client = client };

    /// <summary>Creates a fault that loses a share of what the replica sends.</summary>
    /// <exception cref="ArgumentOutOfRangeException">The rate is not from 0 to 1.</exception>
    public static Fault Drop(double rate) =>
        rate is >= 0 and <= 1
            ? new(FaultMode.Drop) { Rate = rate }
            : throw new ArgumentOutOfRangeException(nameof(rate), rate, "The rate must be from 0 to 1.");

    /// <summary>Reads what <see cref="ToString"/> writes.</summary>
    /// <param name="problem">Why the text is invalid. For an unknown mode it lists the valid ones.</param>
    public static bool TryParse(
        string? text,
        [NotNullWhen(true)] out Fault? fault,
        [NotNullWhen(false)] out string? problem
    )
    {
        var parts = (text ?? "").Trim().Split(':', 2);
        var (name, argument) = (parts[0], parts.ElementAtOrDefault(1));
        var index = Array.FindIndex(Names, known => known.Equals(name, StringComparison.OrdinalIgnoreCase));
        (fault, problem) = index < 0 ? (null, DescribeUnknown(name)) : Read((FaultMode)(index + 1), argument);
        return fault is not null;
    }

    /// <summary>The fault as people write it: <c>lie</c>, <c>drop:0.3</c>, or <c>censor:</c> and 32 hexadecimal digits.</summary>
    public override string ToString() =>
        Mode switch
        {
            FaultMode.Censor => $"{NameOf(Mode)}:{Client}",
            FaultMode.Drop => string.Create(CultureInfo.InvariantCulture, $"{NameOf(Mode)}:{Rate:R}"),
            _ => NameOf(Mode),
        };

    private static (Fault? Fault, string? Problem) Read(FaultMode mode, string? argument)
    {
        var invariant = CultureInfo.InvariantCulture;
        switch (mode)
        {
            case FaultMode.Censor:
                var isId = UInt128.TryParse(argument, NumberStyles.AllowHexSpecifier, invariant, out var client);
                return isId && argument!.Length == 2 * ClientId.Bytes
                    ? (Censor(new(client)), null)
                    : (null, "censor needs the client's id: censor: and 32 hexadecimal digits.");
            case FaultMode.Drop:
                var isNumber = double.TryParse(argument, NumberStyles.AllowDecimalPoint, invariant, out var rate);
                return isNumber && rate <= 1
                    ? (Drop(rate), null)
                    : (null, "drop needs a rate from 0 to 1, for example drop:0.3.");
            default:
                return argument is null
                    ? (Of(mode), null)
                    : (null, $"{NameOf(mode)} takes no argument: leave out ':{argument}'.");
        }
    }

    private static string DescribeUnknown(string name)
    {
        var suggestion = Spelling.Nearest(name, Names) is { } nearest ? $" Did you mean {nearest}?" : "";
        return $"'{name}' is not a fault mode.{suggestion} The modes are {string.Join(", ", Forms)}.";
    }

    [SuppressMessage(
        "Globalization",
        "CA1308:Normalize strings to uppercase",
        Justification = "These names are shown, and written in lower case."
    )]
    private static string NameOf(FaultMode mode) => mode.ToString().ToLowerInvariant();
}
