using System.Text;
using OrleansPbft.Simulator;
using OrleansPbft.Simulator.Checkers;
using OrleansPbft.Simulator.Checkers.Linearizability;

namespace OrleansPbft.EndToEnd.Jepsen;

/// <summary>The register workload: all clients read, write and compare-and-set one key of the store.</summary>
/// <remarks>
/// The search for a linearization takes time that is exponential in the indeterminate writes of a key. So the clients
/// move on to a new key after a few of these, and after a hundred calls.
/// </remarks>
internal sealed class RegisterLoad(Federation cluster, History history, TimeSpan timeout, int seed)
    : Workload(cluster, history, timeout)
{
    private const int CallsPerKey = 100;
    private const int IndeterminateWritesPerKey = 3;

    private readonly Lock _gate = new();
    private readonly Random _random = new(seed); // _gate guards this field and those below
    private readonly List<Register> _registers = [new("0")];

    protected override TimeSpan Pause { get; } = TimeSpan.FromMilliseconds(100);

    /// <summary>Checks that the history is linearizable, with the simulator's checker.</summary>
    public static IEnumerable<string> Check(Operation[] history)
    {
        var checker = new LinearizabilityChecker(new());
        foreach (var operation in history)
        {
            if (
                operation is not { Input: WorkloadOperation input }
                || (operation.Outcome != Outcome.Ok && !IsIndeterminateWrite(operation))
            )
                continue;
            var call = new ClientCall(
                $"process {operation.Process} at {operation.Invoked}",
                operation.Invoked.Ticks,
                [input]
            );
            if (operation.Output is ModelResult result)
                call.Complete(operation.Completed.Ticks, [result]);
            checker.Add(call);
        }

        try
        {
            checker.Check();
            return [];
        }
        catch (SimulationFailedException violation)
        {
            return [violation.Message];
        }
    }

    protected override async Task StepAsync(Caller caller)
    {
        var (register, input) = Next();
        var operation = await InvokeAsync(caller, input);
        lock (_gate)
        {
            if (operation.Output is ModelResult result)
                register.LastSeenVersion = result.Version;
            if (IsIndeterminateWrite(operation))
                register.IndeterminateWrites++;
        }
    }

    protected override IEnumerable<Task<Operation>> FinalReads(Caller caller) =>
        _registers.Select(register => InvokeAsync(caller, new(WorkloadOperationKind.Get, register.Key)));

    private static bool IsIndeterminateWrite(Operation operation) =>
        operation is { Outcome: Outcome.Info, Function: not Function.Read };

    private static Task<Operation> InvokeAsync(Caller caller, WorkloadOperation input)
    {
        var function = input switch
        {
            { Kind: WorkloadOperationKind.Get } => Function.Read,
            { IfVersion: null } => Function.Write,
            _ => Function.CompareAndSet,
        };
        return caller.InvokeAsync(function, input, async client =>
        {
            var store = new KeyValueClient(client);
            var answer = await (
                function == Function.Read
                    ? store.GetAsync(input.Key)
                    : store.PutAsync(input.Key, Encoding.UTF8.GetBytes(input.Value), input.IfVersion)
            );
            var result = answer.Result;
            return new ModelResult(result.Status, result.Version, Encoding.UTF8.GetString(result.Value.Span));
        });
    }

    private (Register Register, WorkloadOperation Input) Next()
    {
        lock (_gate)
        {
            if (_registers[^1] is { Calls: >= CallsPerKey } or { IndeterminateWrites: >= IndeterminateWritesPerKey })
                _registers.Add(new($"{_registers.Count}"));
            var register = _registers[^1];
            var value = $"{++register.Calls}"; // values are unique, so a read identifies the write that it saw
            return (
                register,
                _random.Next(4) switch
                {
                    0 => new(WorkloadOperationKind.Put, register.Key, value),
                    1 => new(WorkloadOperationKind.Put, register.Key, value, IfVersion: register.LastSeenVersion),
                    _ => new(WorkloadOperationKind.Get, register.Key),
                }
            );
        }
    }

    private sealed class Register(string key)
    {
        public string Key => key;

        public int Calls { get; set; }

        public int IndeterminateWrites { get; set; }

        public long LastSeenVersion { get; set; }
    }
}
