using System.Globalization;
using System.Text.Json.Nodes;
using OrleansPbft.Core;
using OrleansPbft.Simulator.Costs;

namespace OrleansPbft.Simulator.Commands;

/// <summary>Shows the measurements beside the formula, as tables and as JSON.</summary>
internal sealed class CostReport(CostOptions options, IReadOnlyList<CostPoint> points)
{
    private const int ColumnsWithFormula = 124;

    /// <summary>The default checkpoint interval. This many batches share the cost of one checkpoint.</summary>
    private static readonly int DefaultInterval = new ProtocolOptions { Cluster = new(4) }.CheckpointInterval;

    private bool IsEqual => points.All(static point => point.Differences.Count == 0);

    /// <summary>Makes the result of the command. It is a failure if measurement and formula differ.</summary>
    public CommandResult ToResult(CommandIo io, string? svg)
    {
        List<string> parts =
        [
            "The cost of one request, with equal delays and without faults or loss.",
            $"{options.Requests} requests or more in each cluster, each a put of {points[0].OperationBytes} bytes.",
            $"Its result has {points[0].ResultsBytes} bytes. Messages of a replica to itself do not count.",
            "formula for messages: the request, n replies, and 1/b of n - 1 PRE-PREPAREs,",
            "  (n - 1)² PREPAREs and n(n - 1) COMMITs.",
            $"checkpoint: the request's share of n(n - 1) CHECKPOINTs every {DefaultInterval} batches,",
            "  not included in the messages.",
            "",
            TableOf(io, points),
            "",
        ];
        if (options.From == points.Max(static point => point.Plan.Replicas))
            AddKinds(io, parts);
        foreach (var point in points.Where(static point => point.Differences.Count > 0))
            parts.Add(Difference(point));
        parts.Add(
            IsEqual
                ? $"the measurements match the formula, by kind and to the byte, in all {points.Count} clusters"
                : "the measurements do not match the formula, see above"
        );
        if (svg is not null)
            parts.Add($"plot: {svg}");
        return new(IsEqual, string.Join('\n', parts), ToJson(svg));
    }

    private static string TableOf(CommandIo io, IEnumerable<CostPoint> points)
    {
        string[] counts = ["messages", "bytes", "signatures", "MACs", "delays"];
        var table = new TextTable([
            "n",
            "f",
            "batch",
            .. counts.SelectMany(name => Beside(io, name, "formula")),
            "checkpoint",
        ]);
        foreach (var point in points)
        {
            var (measured, formula) = (point.NormalCase, point.NormalCaseFormula);
            table.AddRow([
                point.Plan.Replicas,
                new ClusterSize(point.Plan.Replicas).MaxFaulty,
                point.Plan.Batch,
                .. Beside(io, Cell(measured.Messages), Cell(formula.Messages)),
                .. Beside(io, Cell(measured.Bytes), Cell(formula.Bytes)),
                .. Beside(io, Cell(measured.Signatures), Cell(formula.Signatures)),
                .. Beside(io, Cell(measured.Macs), Cell(formula.Macs)),
                .. Beside(io, Number(point.LatencyDelays), Number(CostFormula.LatencyDelays(point.Plan.Batch))),
                Number(CheckpointPerRequest(point)),
            ]);

            string Cell(long count) => Number((double)count / point.Requests);
        }

        return table.ToString();
    }

    /// <summary>Adds a table with each kind of message. This is for reports with only one n.</summary>
    private void AddKinds(CommandIo io, List<string> parts)
    {
        parts.Add("for each request, by kind");
        var table = new TextTable([
            "batch",
            "kind",
            .. Beside(io, "messages", "formula"),
            .. Beside(io, "bytes", "formula"),
            "signatures",
            "MACs",
        ]);
        foreach (var point in points)
        {
            foreach (var kind in point.Measured.Keys.Union(point.Formula.Keys).Order())
            {
                var (measured, formula) = (
                    point.Measured.GetValueOrDefault(kind),
                    point.Formula.GetValueOrDefault(kind)
                );
                var share =
                    kind == MessageKind.Checkpoint ? (double)DefaultInterval * point.Plan.Batch : point.Requests;
                table.AddRow([
                    point.Plan.Batch,
                    kind,
                    .. Beside(io, Cell(measured.Messages), Cell(formula.Messages)),
                    .. Beside(io, Cell(measured.Bytes), Cell(formula.Bytes)),
                    Cell(measured.Signatures),
                    Cell(measured.Macs),
                ]);

                string Cell(long count) => Number(count / share);
            }
        }

        parts.Add(table.ToString());
        parts.Add("");
    }

    /// <summary>Puts the formula's value beside a measurement, if the terminal is wide enough.</summary>
    private static string[] Beside(CommandIo io, string measured, string formula) =>
        io.Columns < ColumnsWithFormula ? [measured] : [measured, formula];

    private JsonObject ToJson(string? svg) =>
        new()
        {
            ["from"] = options.From,
            ["to"] = options.To,
            ["batches"] = new JsonArray([.. options.Batches.Select(static batch => (JsonNode)batch)]),
            ["requests"] = options.Requests,
            ["seed"] = options.Seed,
            ["checkpointInterval"] = DefaultInterval,
            ["equal"] = IsEqual,
            ["svg"] = svg,
            ["points"] = new JsonArray([.. points.Select(static point => (JsonNode)ToJson(point))]),
        };

    private static JsonObject ToJson(CostPoint point) =>
        new()
        {
            ["n"] = point.Plan.Replicas,
            ["f"] = new ClusterSize(point.Plan.Replicas).MaxFaulty,
            ["batch"] = point.Plan.Batch,
            ["requests"] = point.Requests,
            ["operationBytes"] = point.OperationBytes,
            ["resultsBytes"] = point.ResultsBytes,
            ["perRequest"] = Shares(point.NormalCase, point.Requests),
            ["formula"] = Shares(point.NormalCaseFormula, point.Requests),
            ["checkpointPerRequest"] = Shares(point.Checkpoint, (double)DefaultInterval * point.Plan.Batch),
            ["latencyDelays"] = new JsonObject
            {
                ["mean"] = Math.Round(point.LatencyDelays, 4),
                ["max"] = Math.Round(point.MaxLatencyDelays, 4),
                ["formula"] = CostFormula.LatencyDelays(point.Plan.Batch),
            },
            ["kinds"] = new JsonArray([
                .. point
                    .Measured.Keys.Union(point.Formula.Keys)
                    .Order()
                    .Select(kind =>
                        (JsonNode)
                            new JsonObject
                            {
                                ["kind"] = kind.ToString(),
                                ["measured"] = Counts(point.Measured.GetValueOrDefault(kind)),
                                ["formula"] = Counts(point.Formula.GetValueOrDefault(kind)),
                            }
                    ),
            ]),
            ["differences"] = new JsonArray([.. point.Differences.Select(static difference => (JsonNode)difference)]),
        };

    private static JsonObject Counts(KindCost cost) =>
        new()
        {
            ["messages"] = cost.Messages,
            ["bytes"] = cost.Bytes,
            ["signatures"] = cost.Signatures,
            ["macs"] = cost.Macs,
        };

    private static JsonObject Shares(KindCost cost, double requests) =>
        new()
        {
            ["messages"] = Math.Round(cost.Messages / requests, 4),
            ["bytes"] = Math.Round(cost.Bytes / requests, 4),
            ["signatures"] = Math.Round(cost.Signatures / requests, 4),
            ["macs"] = Math.Round(cost.Macs / requests, 4),
        };

    private static double CheckpointPerRequest(CostPoint point) =>
        point.Checkpoint.Messages / ((double)DefaultInterval * point.Plan.Batch);

    private static string Difference(CostPoint point) =>
        $"n = {point.Plan.Replicas}, batches of {point.Plan.Batch}: {string.Join("; ", point.Differences)}";

    private static string Number(double value) =>
        value.ToString(value >= 100_000 ? "N0" : "#,0.###", CultureInfo.InvariantCulture);
}
