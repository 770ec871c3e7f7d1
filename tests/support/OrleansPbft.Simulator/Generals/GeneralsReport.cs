using OrleansPbft.Core;

namespace OrleansPbft.Simulator.Generals;

/// <summary>The result of a council of generals.</summary>
/// <param name="Loyal">The loyal generals, in the order of their numbers.</param>
/// <param name="Traitors">The numbers of the traitors.</param>
/// <param name="Elapsed">How long it took in simulated time.</param>
/// <param name="Lies">How often a traitor did something that no loyal general does.</param>
/// <param name="HaveOneState">
/// True if all replicas of loyal generals that executed equally far have the same state.
/// </param>
internal sealed record GeneralsReport(
    IReadOnlyList<GeneralReport> Loyal,
    IReadOnlyList<int> Traitors,
    TimeSpan Elapsed,
    long Lies,
    bool HaveOneState
);

/// <summary>What one loyal general learned.</summary>
/// <param name="General">Its number, which is also that of its replica.</param>
/// <param name="Order">The order it proposed.</param>
/// <param name="Decision">The decision that f + 1 replicas confirmed equally; null if it accepted no answer.</param>
/// <param name="Heard">
/// What each replica answered to the question for the decision, in the order of their ids; null if nothing came.
/// </param>
internal sealed record GeneralReport(int General, string Order, KeyValueResult? Decision, IReadOnlyList<Reply?> Heard);
