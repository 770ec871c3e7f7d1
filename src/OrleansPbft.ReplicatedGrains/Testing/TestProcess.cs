using System.Diagnostics;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// A <see cref="TestReplica"/> in a child process with another time zone, culture, log level and set of CPU
/// instructions. The child runs the test's own program, which a startup hook takes over. Each line of the child's input
/// and output is one JSON value.
/// </summary>
internal sealed class TestProcess : IDisposable
{
    private const string Variable = "PBFT_TEST_REPLICA";

    private readonly Process _process;
    private readonly Task<string> _errors;

    [UnconditionalSuppressMessage("SingleFile", "IL3000", Justification = "Only test programs run this code.")]
    public TestProcess(Type[] grains, Action<IServiceCollection>? addServices)
    {
        if (addServices?.Target?.GetType().GetFields(TypeMember.AnyInstance).Length > 0)
            throw new ArgumentException(
                "Another process cannot run a lambda that captures something. Make it static.",
                nameof(addServices)
            );
        var dependencies = ((string?)AppContext.GetData("APP_CONTEXT_DEPS_FILES") ?? "").Split(';')[0];
        var program = OperatingSystem.IsWindows() ? "dotnet.exe" : "dotnet";
        var host = Path.Combine(RuntimeEnvironment.GetRuntimeDirectory(), "..", "..", "..", program);
        var setup = new Setup(
            Array.ConvertAll(grains, static grain => grain.AssemblyQualifiedName!),
            addServices?.Method.DeclaringType!.AssemblyQualifiedName,
            addServices?.Method.Name
        );
        _process = Process.Start(
            new ProcessStartInfo(host, ["exec", dependencies.Replace(".deps.json", ".dll", StringComparison.Ordinal)])
            {
                RedirectStandardInput = true,
                RedirectStandardOutput = true,
                RedirectStandardError = true,
                Environment =
                {
                    [Variable] = JsonSerializer.Serialize(setup),
                    ["DOTNET_STARTUP_HOOKS"] = typeof(TestProcess).Assembly.Location,
                    ["DOTNET_EnableAVX2"] = "0",
                    ["TZ"] = TimeZoneInfo.Local.Id == "Pacific/Chatham" ? "UTC" : "Pacific/Chatham",
                },
            }
        )!;
        _errors = _process.StandardError.ReadToEndAsync();
    }

    /// <summary>In the child, answers operations until its input ends. Elsewhere it does nothing.</summary>
    public static void ServeIfChild()
    {
        if (Environment.GetEnvironmentVariable(Variable) is not { } text)
            return;
        var setup = JsonSerializer.Deserialize<Setup>(text)!;
        var output = Console.Out;
        Console.SetOut(TextWriter.Null);
        // The culture is built by hand, because a machine may have no cultures installed.
        var culture = (CultureInfo)CultureInfo.InvariantCulture.Clone();
        culture.NumberFormat.NumberDecimalSeparator = ",";
        culture.NumberFormat.NumberGroupSeparator = ".";
        culture.DateTimeFormat.ShortDatePattern = "dd.MM.yyyy";
        CultureInfo.DefaultThreadCurrentCulture = culture;
        var services = new ServiceCollection().AddLogging(static logging =>
            logging.SetMinimumLevel(LogLevel.Trace).AddProvider(new VerboseLogger())
        );
        if (setup.ServicesClass is not null)
        {
            var owner = Type.GetType(setup.ServicesClass, throwOnError: true)!;
            var method = owner.GetMethod(
                setup.ServicesMethod!,
                BindingFlags.Static | TypeMember.AnyInstance,
                [typeof(IServiceCollection)]
            )!;
            method.Invoke(method.IsStatic ? null : Activator.CreateInstance(owner, nonPublic: true), [services]);
        }

        var grains = setup.Grains.Select(static name => Type.GetType(name, throwOnError: true)!);
        var replica = new TestReplica(new(grains, services.BuildServiceProvider()));
        using var input = InputFile.CreateReader(Console.OpenStandardInput());
        var lines = new LineReader(input, "standard input", int.MaxValue); // only the tester writes there
        while (lines.ReadLine() is { } line)
        {
            var operation = JsonSerializer.Deserialize<TestOperation>(line)!;
            output.WriteLine(JsonSerializer.Serialize(GrainStack.Run(() => replica.Run(operation))));
        }

        Environment.Exit(0);
    }

    public TestOutcome Run(TestOperation operation)
    {
        try
        {
            _process.StandardInput.WriteLine(JsonSerializer.Serialize(operation));
            return JsonSerializer.Deserialize<TestOutcome>(
                _process.StandardOutput.ReadLine() ?? throw new EndOfStreamException()
            )!;
        }
        catch (IOException closed)
        {
            // The child has closed its pipes, so its error output is complete, and this does not wait.
            throw new InvalidOperationException(
                $"The second process has ended. {_errors.GetAwaiter().GetResult()}",
                closed
            );
        }
    }

    public void Dispose()
    {
        _process.Kill();
        _process.Dispose();
    }

    private sealed record Setup(string[] Grains, string? ServicesClass, string? ServicesMethod);

    /// <summary>Formats every message of every level, as the logger of an operator who is debugging would.</summary>
    private sealed class VerboseLogger : ILoggerProvider, ILogger
    {
        public ILogger CreateLogger(string categoryName) => this;

        public bool IsEnabled(LogLevel logLevel) => true;

        public void Log<TState>(
            LogLevel logLevel,
            EventId eventId,
            TState state,
            Exception? exception,
            Func<TState, Exception?, string> formatter
        ) => formatter(state, exception);

        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => null;

        public void Dispose() { }
    }
}
