using System.CommandLine;
using System.CommandLine.Parsing;

namespace OrleansPbft.Benchmarks;

// The commands that measure the grains of OrleansPbft.Business.
internal static partial class Commands
{
    private static readonly Option<int> Accounts = Positive("--accounts", "The number of accounts.", 100_000);

    private static Command Business()
    {
        var rows = new Argument<BusinessRow[]>("rows")
        {
            Description = "The rows to measure, such as Pay:64 for 64 callers, or Pay for 1, 64 and 512 callers.",
            DefaultValueFactory = _ => BusinessRow.Defaults,
            CustomParser = ParseRows,
        };
        var schedule = new ScheduleOptions();
        var features = Optional(
            "--features",
            "What is added to plain payments, such as None or Ledger,CallIds.",
            Features.AsDeployed
        );
        features.HelpName = "features";
        var noBaseline = new Option<bool>("--no-baseline") { Description = "Leave out the baseline." };
        var noPostgres = new Option<bool>("--no-postgres") { Description = "Leave out PostgreSQL and the plot." };
        var plot = Optional("--plot", "The file for the plot.", "artifacts/business.svg");
        var command = Define(
            "business",
            "Business transactions on grains, compared with the baseline and PostgreSQL.",
            [schedule.RoundCount, .. schedule.Common, features, noBaseline, noPostgres, plot],
            parsed =>
                BusinessReport.RunAsync(
                    new()
                    {
                        Rows = parsed.GetRequiredValue(rows),
                        Schedule = schedule.Read(parsed, parsed.GetValue(features)),
                        HasBaseline = !parsed.GetValue(noBaseline),
                        HasPostgres = !parsed.GetValue(noPostgres),
                        PlotPath = parsed.GetRequiredValue(plot),
                    }
                )
        );
        command.Add(rows);
        return command;
    }

    private static Command Targets()
    {
        var rows = new Argument<Target[]>("rows")
        {
            Description = "The rows to measure. Each takes about four minutes.",
            DefaultValueFactory = _ => Enum.GetValues<Target>(),
        };
        var delay = Optional("--delay", "The distant members' one-way delay in ms; 0 if the network has its own.", 40);
        var schedule = new ScheduleOptions();
        var command = Define(
            "targets",
            "Transfers, signed calls, distant members and a new federation, compared with the baseline.",
            [schedule.Callers, schedule.RoundCount, .. schedule.Common, delay],
            parsed =>
                TargetReport.RunAsync(
                    parsed.GetRequiredValue(rows),
                    schedule.Read(parsed),
                    TimeSpan.FromMilliseconds(parsed.GetValue(delay))
                )
        );
        command.Add(rows);
        return command;
    }

    private static Command Distance()
    {
        var kinds = new Argument<WorkloadKind[]>("work")
        {
            Description = "Pay, Transfer or both.",
            HelpName = "work",
            DefaultValueFactory = _ => [WorkloadKind.Pay, WorkloadKind.Transfer],
        };
        kinds.AcceptOnlyFromAmong(nameof(WorkloadKind.Pay), nameof(WorkloadKind.Transfer));
        var delays = Optional<int[]>("--delays", "The one-way delays between any two processes, in ms.", [0, 40]);
        delays.AllowMultipleArgumentsPerToken = true;
        var callers = PositiveList("--callers", "The numbers of concurrent callers.", [512, 8192]);
        var large = new Option<bool>("--large-batches") { Description = "Use the options for distant members." };
        var file = new Option<string>("--delay-file")
        {
            Description = "Use no proxies, and write each delay into this file.",
        };
        var schedule = new ScheduleOptions(rounds: 3);
        var command = Define(
            "distance",
            "Rates, latencies and the limits of batches, against the distance between the members.",
            [delays, callers, large, file, schedule.RoundCount, .. schedule.Common],
            parsed =>
                new DistanceReport(
                    schedule.Read(parsed, Features.Ledger | Features.CallIds),
                    parsed.GetRequiredValue(delays),
                    parsed.GetRequiredValue(callers),
                    parsed.GetValue(large),
                    parsed.GetValue(file)
                ).RunAsync(parsed.GetRequiredValue(kinds))
        );
        command.Add(kinds);
        return command;
    }

    private static BusinessRow[] ParseRows(ArgumentResult result)
    {
        List<BusinessRow> rows = [];
        foreach (var token in result.Tokens)
        {
            if (BusinessRow.Parse(token.Value) is { } parsed)
                rows.AddRange(parsed);
            else
                result.AddError(
                    $"Expected Pay, Transfer, Edit, Read, NewOrder or a row such as Pay:64, but got '{token.Value}'."
                );
        }

        return [.. rows];
    }

    private static Command EachFeature()
    {
        var chosen = new Argument<Features[]>("rows")
        {
            Description = "The rows to measure, such as History, All or Ledger,CallIds.",
            HelpName = "rows",
            DefaultValueFactory = _ => [.. FeatureReport.EachFeature.Skip(1).Select(static row => row.Features)],
        };
        var noPlain = new Option<bool>("--no-plain") { Description = "Leave out the plain payments and the ratios." };
        var schedule = new ScheduleOptions();
        var command = Define(
            "features",
            "Payments with each feature alone and with all together, compared with plain payments.",
            [schedule.Callers, schedule.RoundCount, .. schedule.Common, noPlain],
            parsed =>
            {
                Features[] plain = parsed.GetValue(noPlain) ? [] : [Features.None];
                var rows = plain.Union(parsed.GetRequiredValue(chosen)).Select(RowOf);
                return FeatureReport.RunAsync([.. rows], schedule.Read(parsed));
            }
        );
        command.Add(chosen);
        return command;

        static FeatureRow RowOf(Features features) =>
            Array.Find(FeatureReport.EachFeature, row => row.Features == features) ?? new($"{features}", features);
    }

    private static Command Shares()
    {
        var schedule = new ScheduleOptions();
        return Define(
            "shares",
            "A busy client beside a light one, beside a busy one, and with one user's slow reports.",
            [schedule.Callers, schedule.RoundCount, .. schedule.Common],
            parsed => FeatureReport.RunAsync(FeatureReport.Shares, schedule.Read(parsed))
        );
    }

    private static Command Sealed()
    {
        var options = new ScheduleOptions(callers: 64, seconds: 4, warmUp: 7);
        return Define(
            "sealed",
            "Calls with a value of 1 KiB that is sealed for two readers, compared with the same value in plain.",
            [options.Callers, options.RoundCount, .. options.Common],
            parsed => SealedReport.RunAsync(options.Read(parsed))
        );
    }

    private static Command Signed()
    {
        var options = new ScheduleOptions(callers: 64, seconds: 4, warmUp: 12);
        return Define(
            "signed",
            "Payments that users sign, with verified receipts, compared with ForUser. Each caller is a user.",
            [options.Callers, options.RoundCount, .. options.Common],
            parsed =>
            {
                var schedule = options.Read(parsed);
                var payments = schedule.Payments with { Users = schedule.Payments.Callers };
                return FeatureReport.RunAsync(FeatureReport.Signed, schedule with { Payments = payments });
            }
        );
    }

    private static Command Circle()
    {
        var rows = new Argument<CircleRow[]>("rows")
        {
            Description = "The rows to measure.",
            DefaultValueFactory = _ => Enum.GetValues<CircleRow>(),
        };
        var size = Positive("--size", "The number of rows that the circle is filled with.", 1_000_000);
        var schedule = new ScheduleOptions(rounds: 3);
        var command = Define(
            "circle",
            "Private payments of two parties, compared with the same public ones, and a host's memory against its rows.",
            [schedule.Callers, schedule.RoundCount, .. schedule.Common, size],
            parsed =>
                CircleReport.RunAsync(
                    parsed.GetRequiredValue(rows),
                    schedule.Read(parsed, Features.None),
                    parsed.GetValue(size)
                )
        );
        command.Add(rows);
        return command;
    }

    private static Command Files()
    {
        var callers = new ScheduleOptions(callers: 64).Callers;
        var warmUp = Positive("--warm-up", "An eighth of the warm-up, in seconds.", 4);
        return Define(
            "files",
            "The upload of a sealed file, alone and beside transfers.",
            [callers, Rounds, warmUp],
            parsed =>
                FileReport.RunAsync(
                    parsed.GetValue(Rounds),
                    parsed.GetValue(callers),
                    TimeSpan.FromSeconds(parsed.GetValue(warmUp))
                )
        );
    }

    private static Command Latency()
    {
        var rates = PositiveList(
            "--rates",
            "The offered calls a second. The first rate that saturates the cluster is the last.",
            [50, 250, 500, 1000, 2000, 3000, 4000, 5000, 6000, 8000]
        );
        var plot = Optional("--plot", "The file for the plot.", "artifacts/latency.svg");
        var schedule = new ScheduleOptions(seconds: 15, warmUp: 10);
        return Define(
            "latency",
            "Latency against the offered rate, as deployed, with payments and reads that arrive at random times.",
            [rates, .. schedule.Common, plot],
            parsed =>
                DeployedReport.MeasureLatencyAsync(
                    schedule.Read(parsed),
                    parsed.GetRequiredValue(rates),
                    parsed.GetRequiredValue(plot)
                )
        );
    }

    private static Command Endurance()
    {
        var retention = Positive("--retention", "The seconds for which call ids are kept.", 120);
        var ledger = Positive("--ledger", "The ledger's size, in MiB.", BusinessCluster.DeployedLedgerMiB);
        var schedule = new ScheduleOptions(rounds: 30, seconds: 60, warmUp: 10);
        return Define(
            "endurance",
            "Half an hour of payments as deployed, with ids that expire and a ledger that is pruned.",
            [schedule.Callers, schedule.RoundCount, .. schedule.Common, retention, ledger],
            parsed =>
                DeployedReport.MeasureEnduranceAsync(
                    schedule.Read(parsed),
                    parsed.GetValue(retention),
                    parsed.GetValue(ledger)
                )
        );
    }

    private static Command EqualWork()
    {
        var callers = new ScheduleOptions().Callers;
        var calls = Positive("--calls", "The number of payments.", 100_000);
        return Define(
            "peak-memory",
            "Each silo's peak memory, compared with the baseline's after equally many payments with a ledger and ids.",
            [callers, Accounts, calls],
            parsed =>
                DeployedReport.ComparePeakMemoryAsync(
                    parsed.GetValue(callers),
                    parsed.GetValue(Accounts),
                    parsed.GetValue(calls)
                )
        );
    }

    /// <summary>The options for a <see cref="Schedule"/>, with one command's defaults.</summary>
    private sealed class ScheduleOptions(int callers = 512, int rounds = 5, int seconds = 10, int warmUp = 7)
    {
        private readonly Option<int> _seconds = Positive("--seconds", "The duration of a turn.", seconds);
        private readonly Option<int> _warmUp = Positive(
            "--warm-up",
            "The seconds of warm-up for each kind of call. A federation's first kind gets eight times as long.",
            warmUp
        );

        public Option<int> Callers { get; } = Positive("--callers", "The number of concurrent callers.", callers);

        public Option<int> RoundCount { get; } = Positive("--rounds", "The number of rounds.", rounds);

        /// <summary>The options that all commands have.</summary>
        public Option[] Common => [_seconds, _warmUp, Accounts];

        public Schedule Read(ParseResult parsed, Features features = Features.AsDeployed) =>
            new(
                new(WorkloadKind.Pay, parsed.GetValue(Callers), parsed.GetValue(Accounts))
                {
                    Duration = TimeSpan.FromSeconds(parsed.GetValue(_seconds)),
                    Features = features,
                },
                parsed.GetValue(RoundCount),
                TimeSpan.FromSeconds(parsed.GetValue(_warmUp))
            );
    }
}
