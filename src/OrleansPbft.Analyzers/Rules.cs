using System.Collections.Immutable;
using Microsoft.CodeAnalysis;

namespace OrleansPbft.Analyzers;

/// <summary>
/// The rules of docs/guides/determinism.md for services. In a message, {0} is the symbol, and {1} the service whose
/// replicas would disagree.
/// </summary>
internal static class Rules
{
    public const string HashOrder = "PBFT007";
    public const string TextOrder = "PBFT008";
    public const string StaticState = "PBFT009";
    public const string InstanceState = "PBFT010";
    public const string Unknown = "PBFT011";

    public static readonly ImmutableDictionary<string, DiagnosticDescriptor> ById = new[]
    {
        Rule(
            "PBFT001",
            "A replicated service reads a clock",
            "'{0}' differs between the replicas of '{1}'. Use the agreed time, context.Timestamp."
        ),
        Rule(
            "PBFT002",
            "A replicated service draws random values",
            "'{0}' differs between the replicas of '{1}'. Use context.CreateRandom()."
        ),
        Rule(
            "PBFT003",
            "A replicated service uses threads or tasks",
            "'{0}' depends on the timing of threads, which differs between the replicas of '{1}'. Do the work on the thread that calls Apply."
        ),
        Rule(
            "PBFT004",
            "A replicated service does input or output",
            "'{0}' would happen on every replica of '{1}', and could end differently on each. Let the client do it, and send the outcome in its command."
        ),
        Rule(
            "PBFT005",
            "A replicated service depends on the machine",
            "'{0}' depends on the machine, and the replicas of '{1}' run on several. Use something fixed, such as a constant, the invariant culture, UTC or '\\n'."
        ),
        Rule(
            "PBFT006",
            "A replicated service computes numbers that differ between platforms",
            "'{0}' may round differently on another replica of '{1}'. Use integers, decimal, or operations that are exact everywhere, such as Math.Sqrt."
        ),
        Rule(
            HashOrder,
            "A replicated service depends on hash codes",
            "'{0}' depends on hash codes, which differ between the replicas of '{1}'. Use SHA256.HashData, or a collection that keeps an order, such as Dictionary."
        ),
        Rule(
            TextOrder,
            "A replicated service compares text by culture",
            "'{0}' may order or match text differently on another replica of '{1}'. Pass StringComparison.Ordinal or StringComparer.Ordinal."
        ),
        Rule(
            StaticState,
            "A replicated service uses static state",
            "'{0}' can change, and differs between the replicas of '{1}'. Make it constant, or keep the value in the ServiceState."
        ),
        Rule(
            InstanceState,
            "A replicated service keeps state in a field",
            "'{0}' changes, but is not part of the state that the replicas of '{1}' share. Keep the value in the ServiceState."
        ),
        Rule(
            Unknown,
            "A replicated service uses code that is not on the allow-list",
            "'{0}' is not on the allow-list, and may differ between the replicas of '{1}'. If it cannot, mark the calling method [Trusted]."
        ),
    }.ToImmutableDictionary(static rule => rule.Id);

    private static DiagnosticDescriptor Rule(string id, string title, string message) =>
        new(
            id,
            title,
            message,
            "Determinism",
            DiagnosticSeverity.Warning,
            isEnabledByDefault: true,
            customTags: WellKnownDiagnosticTags.CompilationEnd
        );
}
