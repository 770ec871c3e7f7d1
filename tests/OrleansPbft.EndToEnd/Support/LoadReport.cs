namespace OrleansPbft.EndToEnd;

/// <summary>The outcome of everything that a <see cref="CheckedLoad"/> asked for.</summary>
/// <param name="Acknowledged">Operations that the cluster reported as executed.</param>
/// <param name="Unknown">Operations without an answer. Each was executed once, or not at all.</param>
/// <param name="Lost">Acknowledged operations whose effect is missing.</param>
/// <param name="Doubled">Effects that no operation explains.</param>
/// <param name="Problems">Everything that is wrong, as sentences.</param>
internal sealed record LoadReport(
    long Acknowledged,
    long Unknown,
    long Lost,
    long Doubled,
    IReadOnlyList<string> Problems
)
{
    public override string ToString() =>
        $"{Acknowledged} acknowledged, {Unknown} unknown, {Lost} lost, {Doubled} doubled";
}
