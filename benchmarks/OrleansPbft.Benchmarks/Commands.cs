using System.CommandLine;
using System.Numerics;
using BenchmarkDotNet.Running;

namespace OrleansPbft.Benchmarks;

/// <summary>The command line, with one command for each report.</summary>
internal static partial class Commands
{
    private static readonly Option<int> Replicas = Positive("--replicas", "The number of replicas.", 4);
    private static readonly Option<int> Rounds = Positive(
        "--rounds",
        "How often each system is measured for a row.",
        3
    );
    private static readonly Option<bool> Baseline = Optional(
        "--baseline",
        "Measure the baseline instead of this checkout.",
        false
    );

    public static RootCommand CreateRoot() =>
        new("Measures OrleansPbft. Start it with benchmarks/measure, which builds the programs that it runs.")
        {
            Speed(),
            Storage(),
            Migrations(),
            Micro(),
        };

    private static Command Migrations()
    {
        var grains = Positive("--grains", "The number of grains.", 100_000);
        var callers = Positive("--callers", "The number of concurrent callers.", 64);
        return Define(
            "migrations",
            "A migration of all grains, compared with the fill of an index, and what it costs their callers.",
            [grains, callers, Rounds],
            parsed =>
                MigrationReport.RunAsync(parsed.GetValue(grains), parsed.GetValue(callers), parsed.GetValue(Rounds))
        );
    }

    private static Command Speed()
    {
        var writers = PositiveList<int>(
            "--callers",
            "Measure only these numbers of writing callers, which is quicker.",
            []
        );
        var sizes = PositiveList("--replicas", "The sizes of the federations.", [4, 7, 10]);
        var callers = PositiveList("--callers", "The numbers of concurrent callers.", [1024, 64, 1]);
        var seconds = Positive("--seconds", "How long the primaries are slow.", 60);
        var rest = Positive("--rest", "The seconds between the last write and the measurement.", 60);
        var window = Positive("--seconds", "How long the idle silos are measured.", 60);
        return new("speed", "Throughput, latency and availability of clusters of real processes.")
        {
            Targets(),
            Distance(),
            Writes(),
            Business(),
            EachFeature(),
            Shares(),
            Signed(),
            Sealed(),
            Circle(),
            Latency(),
            Endurance(),
            EqualWork(),
            Files(),
            Define("states", "Reading 20,000 states in pages, compared with one call for each.", [Rounds], parsed =>
                StateReport.RunAsync(parsed.GetValue(Rounds))
            ),
            Define(
                "pages",
                "A page of an index and of a history, among a million grains and among 10,000.",
                [Rounds],
                parsed => PageReport.RunAsync(parsed.GetValue(Rounds))
            ),
            Define(
                "table",
                "The console's load of 200,000 rows, compared with a client that has 512 callers.",
                [Rounds],
                parsed => TableReport.RunAsync(parsed.GetValue(Rounds))
            ),
            Define(
                "table-forms",
                "The console's load of a workbook compared with CSV, and of batches compared with single rows.",
                [Rounds],
                parsed => TableReport.CompareFormsAsync(parsed.GetValue(Rounds))
            ),
            Define(
                "projection",
                "Projections into SQLite and PostgreSQL, compared with the baseline.",
                [Rounds],
                parsed => ProjectionReport.RunAsync(parsed.GetValue(Rounds))
            ),
            Define(
                "etcd",
                "A federation of four, compared with the baseline and the etcd on the PATH.",
                [writers],
                parsed => SpeedReport.CompareWithEtcdAsync(parsed.GetRequiredValue(writers))
            ),
            Define("clients", "256 separate clients, compared with the baseline.", [], _ =>
                SpeedReport.CompareSeparateClientsAsync()
            ),
            Define("sizing", "A replica's processor time, network and disk for each write.", [sizes, callers], parsed =>
                SpeedReport.MeasureSizingAsync(parsed.GetRequiredValue(sizes), parsed.GetRequiredValue(callers))
            ),
            Define(
                "failover",
                "The longest pause when the primary is shut down, killed or frozen.",
                [Baseline],
                parsed => AvailabilityReport.MeasureFailoverAsync(CheckoutOf(parsed))
            ),
            Define("idle", "The processor time of idle silos, compared with the baseline.", [rest, window], parsed =>
                IdleReport.RunAsync(
                    TimeSpan.FromSeconds(parsed.GetValue(rest)),
                    TimeSpan.FromSeconds(parsed.GetValue(window))
                )
            ),
            Define("floor", "The throughput with f slow primaries in a row.", [Replicas, seconds, Baseline], parsed =>
                AvailabilityReport.MeasureFloorAsync(
                    CheckoutOf(parsed),
                    parsed.GetValue(Replicas),
                    parsed.GetValue(seconds)
                )
            ),
        };
    }

    private static Command Writes()
    {
        var kinds = new Argument<ClusterKind[]>("kinds")
        {
            Description = "The kinds of cluster. Each takes about two minutes.",
            DefaultValueFactory = _ => Enum.GetValues<ClusterKind>(),
        };
        kinds.AcceptOnlyFromAmong(Enum.GetNames<ClusterKind>());
        var callers = PositiveList("--callers", "The numbers of concurrent callers.", [1024, 64, 1]);
        var rounds = Positive("--rounds", "How often each version is measured with each number of callers.", 4);
        var warmUp = Positive("--warm-up", "The seconds of warm-up for each version and number of callers.", 7);
        var command = Define(
            "writes",
            "Writes a second, compared with the baseline.",
            [callers, rounds, warmUp],
            parsed =>
                SpeedReport.CompareWritesAsync(
                    parsed.GetRequiredValue(kinds),
                    parsed.GetRequiredValue(callers),
                    parsed.GetValue(rounds),
                    parsed.GetValue(warmUp)
                )
        );
        command.Add(kinds);
        return command;
    }

    private static Command Storage()
    {
        var etcd = Entries([20_000, 200_000, 1_000_000, 3_000_000]);
        var compare = Entries([200_000, 3_000_000]);
        var scale = Entries([1_000_000, 3_000_000, 10_000_000, 20_000_000]);
        return new("storage", "What a large state on disk costs.")
        {
            Define("etcd", "A federation of four, compared with etcd. Draws artifacts/size.svg.", [etcd], parsed =>
                StorageReport.CompareWithEtcdAsync(parsed.GetRequiredValue(etcd))
            ),
            Define("compare", "A federation of four, compared with the baseline.", [compare], parsed =>
                StorageReport.CompareAsync(parsed.GetRequiredValue(compare))
            ),
            Define("scale", "One replica with a growing state.", [scale], parsed =>
                StorageReport.ScaleAsync(parsed.GetRequiredValue(scale))
            ),
        };

        static Option<long[]> Entries(long[] sizes) =>
            PositiveList("--entries", "The sizes of the state, in ascending order.", sizes);
    }

    private static Command Micro()
    {
        var arguments = new Argument<string[]>("arguments")
        {
            Description = "For BenchmarkDotNet, such as --filter '*'.",
        };
        var command = new Command("micro", "The microbenchmarks.") { arguments };
        command.SetAction(parsed =>
            BenchmarkSwitcher.FromAssembly(typeof(Commands).Assembly).Run(parsed.GetValue(arguments))
        );
        return command;
    }

    private static Checkout CheckoutOf(ParseResult parsed) =>
        parsed.GetValue(Baseline) ? Checkout.Baseline : Checkout.Current;

    /// <summary>Defines a command whose report has no exit code of its own, and throws if it fails.</summary>
    private static Command Define(string name, string description, Option[] options, Func<ParseResult, Task> run)
    {
        var command = new Command(name, description);
        foreach (var option in options)
            command.Add(option);
        command.SetAction(run);
        return command;
    }

    private static Option<T> Optional<T>(string name, string description, T defaultValue) =>
        new(name) { Description = description, DefaultValueFactory = _ => defaultValue };

    private static Option<int> Positive(string name, string description, int defaultValue) =>
        RequirePositive(Optional(name, description, defaultValue));

    private static Option<T[]> PositiveList<T>(string name, string description, T[] defaultValues)
        where T : IBinaryInteger<T>
    {
        var option = Optional(name, description, defaultValues);
        option.AllowMultipleArgumentsPerToken = true;
        return RequirePositive(option);
    }

    private static Option<T> RequirePositive<T>(Option<T> option)
    {
        option.Validators.Add(result =>
        {
            foreach (var token in result.Tokens)
            {
                if (!long.TryParse(token.Value, out var number) || number < 1)
                    result.AddError($"{option.Name} needs a whole number of at least 1, but got '{token.Value}'.");
            }
        });
        return option;
    }
}
