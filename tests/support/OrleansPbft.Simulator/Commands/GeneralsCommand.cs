using System.CommandLine;
using System.Text;
using System.Text.Unicode;
using OrleansPbft.Core;
using OrleansPbft.Simulator.Generals;

namespace OrleansPbft.Simulator.Commands;

/// <summary>generals: lets any number of generals and traitors decide between attack and retreat.</summary>
internal static class GeneralsCommand
{
    private static readonly string[] Orders = ["attack", "retreat"];

    public static Command Create(CommandIo io)
    {
        var generals = new Option<int>("--generals")
        {
            Description = $"How many generals there are: 4 to {ClusterSize.MaxReplicas}.",
            HelpName = "number",
            DefaultValueFactory = static _ => 4,
        };
        var traitors = new Option<int?>("--traitors")
        {
            Description = "How many of them are traitors. By default as many as the cluster tolerates.",
            HelpName = "number",
        };
        var seed = new Option<ulong?>("--seed")
        {
            Description = "The seed for delays and lies. Random by default.",
            HelpName = "number",
        };
        var command = new Command("generals", "Let Byzantine generals decide between attack and retreat.")
        {
            generals,
            traitors,
            seed,
        };
        io.SetAction(command, (parse, _) =>
            Task.FromResult(
                Play(
                    parse.GetValue(generals),
                    parse.GetValue(traitors),
                    parse.GetValue(seed) ?? (ulong)Random.Shared.Next()
                )
            )
        );
        return command;
    }

    private static CommandResult Play(int generals, int? chosenTraitors, ulong seed)
    {
        if (generals is < 4 or > ClusterSize.MaxReplicas)
        {
            throw new UsageException(
                $"--generals must be 4 to {ClusterSize.MaxReplicas}, not {generals}. Three generals cannot tolerate even one traitor."
            );
        }

        var tolerated = new ClusterSize(generals).MaxFaulty;
        var traitors = chosenTraitors ?? tolerated;
        var report = GeneralsRun.Execute(
            [.. Enumerable.Range(0, generals).Select(static general => Orders[general % Orders.Length])],
            traitors,
            seed
        );
        List<string> lines =
        [
            $"{generals} generals, each with a replica of its own. Traitors: {traitors}, marked with !. Tolerated: {tolerated}.",
            "Every loyal general proposes: write my order if there is none yet.",
            "Then it asks all replicas for the order, and accepts it when f + 1 give the same answer.",
            "",
            .. report.Loyal.Select(general => Describe(general, report.Traitors)),
            "",
            $"It took {report.Elapsed.TotalMilliseconds:0.0} ms of simulated time, and the traitors lied {report.Lies} times. --seed {seed} repeats it.",
        ];

        var decisions = report.Loyal.CountBy(static general => Describe(general.Decision)).ToArray();
        var agree = decisions.Length == 1 && Orders.Contains(decisions[0].Key);
        if (traitors > tolerated)
        {
            var counts = string.Join(", ", decisions.Select(static decision => $"{decision.Value} {decision.Key}"));
            lines.Add(
                agree
                    ? "The loyal generals agree this time, but nothing guarantees that. With another seed they may not."
                    : $"The loyal generals do not agree on an order: {counts}. That is what {traitors} traitors among {generals} can do."
            );
            return new(Passed: true, string.Join('\n', lines));
        }

        (bool Holds, string Expectation)[] checks =
        [
            traitors == 0 ? (report.Lies == 0, "nobody lied") : (report.Lies > 0, "the traitors did lie"),
            (agree, $"all {report.Loyal.Count} loyal generals make the same decision: {decisions[0].Key}"),
            (report.HaveOneState, "the loyal generals' replicas have the same state"),
        ];
        lines.AddRange(checks.Select(static check => $"[{(check.Holds ? "ok" : "FAILED")}] {check.Expectation}"));
        return new(checks.All(static check => check.Holds), string.Join('\n', lines));
    }

    private static string Describe(GeneralReport general, IReadOnlyList<int> traitors)
    {
        var heard = general.Heard.Select((reply, id) => $"{id}{(traitors.Contains(id) ? "!" : "")}: {Describe(reply)}");
        return $"general {general.General}   proposed {general.Order}, decides {Describe(general.Decision)}, heard {string.Join(", ", heard)}";
    }

    private static string Describe(Reply? reply)
    {
        if (reply is null)
            return "nothing";
        if (!OperationResults.TryRead(reply.Results, out var results) || results.Length != 1)
            return "invalid bytes";
        return KeyValueResult.TryRead(results[0].Data, out var result) ? Describe(result) : "invalid bytes";
    }

    private static string Describe(KeyValueResult? result)
    {
        if (result is not { Value: var value })
            return "nothing";
        var text = Encoding.UTF8.GetString(value.Span);
        return Utf8.IsValid(value.Span) && !text.Any(char.IsControl)
            ? text
            : $"bytes {Convert.ToHexStringLower(value.Span)}";
    }
}
