namespace OrleansPbft.ClientConsole.Commands;

/// <summary>Formats the status of a circle, as text and as JSON.</summary>
internal static class CircleView
{
    public static CommandOutput Describe(CircleStatusDocument circle, ConsoleIo io) =>
        CommandOutput.Drawn(io, Parts(circle, io), circle);

    public static IEnumerable<IRenderable> Parts(CircleStatusDocument circle, ConsoleIo io)
    {
        yield return Screen.Cell($"circle {circle.Circle}, as {circle.Participant}; charter {circle.Fingerprint}");
        var table = Screen.Table(io, "party", "confirmed", "state");
        foreach (var party in circle.Parties)
        {
            var state =
                party.IsSilent ? Screen.Cell("silent", Screen.Bad)
                : party.Differed is not null ? Screen.Cell("differs", Screen.Warning)
                : Screen.Cell("ok", Screen.Good);
            table.AddRow(Screen.Cell(party.Name), Screen.Cell(party.Confirmed), state);
        }

        yield return table;
        yield return Screen.Cell(Summarize(circle));
        foreach (var finding in CircleFindings.Of(circle))
            yield return Screen.Cell(finding.Cause, Screen.Warning);
    }

    /// <summary>Says where else an unknown grain type may be; empty if the cluster has no circles.</summary>
    public static string HintFor(IPbftClient client, GrainContract[] known) =>
        client is CircleHostClient ? " If it is public, leave out --circle."
        : Array.Exists(known, static grain => grain.Name == "Circle") ? " If it is private, add --circle."
        : "";

    public static string Summarize(CircleStatusDocument circle) =>
        $"Batches settled: {circle.Settled:N0}, waiting: {circle.Waiting:N0}. Each needs {circle.Needed} of {circle.Parties.Length} parties.";
}
