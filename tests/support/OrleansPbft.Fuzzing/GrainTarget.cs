using System.Text;
using Microsoft.Extensions.DependencyInjection;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.ReplicatedGrains;

namespace OrleansPbft.Fuzzing;

/// <summary>
/// Fuzzes grain calls with arguments of every supported type. A call must succeed, or be rejected with a reason.
/// <see cref="Sink"/> throws nothing, so an answer that names an exception shows a bug in a decoder.
/// </summary>
/// <remarks>
/// Each line of an input is a call, which a new replica executes as a read and then as an ordered request. Most
/// mutations make long JSON invalid, so a line may use the short form <c>Method arguments</c>. A leading dot marks a
/// built-in method.
/// </remarks>
internal sealed class GrainTarget : ITarget
{
    private const int MaxCalls = 3;

    public const string Calls = """
        Numbers {"byte":1,"int":-2}
        Numbers {"wide":3,"big":"45"}
        Numbers {"decimal":4.5}
        Numbers {"double":6e7,"flag":true}
        Texts {"string":"a\u00e9","char":"b"}
        Texts {"bytes":"AQI="}
        Texts {"uri":"http://a/b"}
        Texts {"colour":"Red"}
        Texts {"sides":"Left, Right"}
        Times {"utc":"2026-01-01T12:00:00Z"}
        Times {"offset":"2026-01-01T12:00:00+01:00"}
        Times {"span":"1.02:03:04"}
        Times {"date":"2026-01-01","time":"12:00:00"}
        Sequences {"list":[1,2],"stack":[1]}
        Sequences {"set":["a","b"],"sorted":["a","c"]}
        Sequences {"immutable":[[1]]}
        Sequences {"grid":[[1,2],[3,4]]}
        Sequences {"pair":{"item1":1,"item2":2}}
        Maps {"byText":{"a":1,"b":2}}
        Maps {"byNumber":{"1":2,"3":4}}
        Maps {"byColour":{"Red":1}}
        Maps {"byDecimal":{"1.5":1}}
        Maps {"byShape":[{"key":{"$type":"Dot"},"value":1}]}
        Shape {"$type":"Dot"}
        Shape {"$type":"Group","first":{"$type":"Dot"},"rest":null}
        Names "Sink/2+b"
        Names "Sink/2","00000000-0000-0000-0000-000000000001","000000000000000000000000000000ff"
        .ListKeys "Sink",null,10
        .FindKeys "Sink","Parts",{"values":["1+a","1.0"],"before":"2026-01-01T12:00:00Z"},null,10
        .FindKeys "Sink","Parts",{"values":[],"prefix":"1","descending":true},"Mg",10
        .Exists "Sink","1+a"
        .ReadEvents "Sink","1+a","0.0.0"
        .LatestEvent "Sink","1+a"
        .SetRoles "000000000000000000000000000000ff","name",["role"]
        .RemoveRoles "000000000000000000000000000000ff"
        .ListClients ""
        {"grain":"","key":"","call":"WhoAmI","args":[]}
        {"grain":"","key":"","call":"Remind","args":[]}
        {"grain":"","key":"","call":"Describe","args":[]}
        """;

    private readonly GrainClasses _classes = new([typeof(Sink)], new ServiceCollection().BuildServiceProvider());

    /// <summary>
    /// The exported schema of <see cref="Sink"/>, with its event. Each replica begins with it, because the first call
    /// and the first event of a class record the schema, at a cost that does not depend on the input.
    /// </summary>
    private readonly string _schema;

    public GrainTarget()
    {
        var replica = new TestReplica(_classes);
        Assert.True(Run(replica, Expand("Names \"Sink/2\""u8.ToArray()), sequence: 1));
        _schema = replica.Export().Split('\n').Single(static line => line.Contains(SchemaStore.Prefix));
    }

    public AllocationLimit Limit => new(Fixed: 256 << 10, PerByte: 1024);

    public IEnumerable<string> Tokens =>
        [
            "null",
            "true",
            "[]",
            "{}",
            "\"\"",
            "null,",
            "\"NaN\"",
            "e999",
            "99999999999999999999",
            "\\ud800",
            "\\u0000",
            "\"$type\":\"Dot\",",
            "\"id\":\"a\",",
            "\"user\":{\"name\":\"a@b\",\"roles\":[]},",
        ];

    public IEnumerable<byte[]> Seeds()
    {
        const string Named = """{"grain":"Sink","key":"1","call":"Shape","args":[{"$type":"Dot"}],"id":"a"}""";
        string[] seeds =
        [
            .. Calls.Split('\n'),
            $"{Named}\n{Named}",
            "Names \"Sink/2\"\n.GetState \"Sink\",\"1+a\"\n.ReadEvents \"Sink\",null,null",
        ];
        return seeds.Select(Encoding.UTF8.GetBytes);
    }

    public TestCase Prepare(byte[] input)
    {
        var replica = new TestReplica(_classes);
        var first = """{"grain":"","key":"","call":"WhoAmI","args":[]}"""u8.ToArray();
        replica.Run(new(first, Client: 0, Microseconds: 0, Sequence: 0, Import: _schema));
        // A replica's first ordered call fits the state to the classes, and the second confirms that.
        Run(replica, first, sequence: 1);
        Run(replica, first, sequence: 2);
        var calls = Repair.Split(input, "\n"u8).Take(MaxCalls).Select(Expand).ToList();
        return new(calls.Sum(static call => call.Length), () =>
            calls.Select((call, i) => Run(replica, call, i + 3)).Min()
        );
    }

    private bool Run(TestReplica replica, byte[] call, int sequence)
    {
        _ = GrainCall.NameIn(call);
        _ = ((IPrefetchedService)new ReplicatedGrainService(_classes) { Options = new() { Cluster = new(4) } })
            .PredictKeys([(TestReplica.Authority, call)])
            .Count();
        return IsDone(0) | IsDone(sequence);

        bool IsDone(int at)
        {
            var operation = new TestOperation(call, TestReplica.Authority.Value, Microseconds: at, Sequence: at);
            var first = replica.Run(operation);
            var result = (at == 0 ? first : replica.Run(operation with { Agreed = first.Bytes })).Read();
            if (
                replica.Failure is { } failure
                && (
                    failure.GetBaseException() is not OperationRejectedException
                    || GrainClient.SplitDetails(failure.Message) is (_, not null)
                )
            )
                throw new InvalidOperationException($"The answer is {result}", failure);
            return result.Status == ExecutionStatus.Done;
        }
    }

    private static byte[] Expand(byte[] line)
    {
        if (line is [(byte)'{', ..] || line.AsSpan().IndexOf((byte)' ') is not (> 0 and var space))
            return line;
        var isBuiltIn = line[0] == '.';
        return
        [
            .. isBuiltIn ? "{\"grain\":\"\",\"key\":\"\""u8 : "{\"grain\":\"Sink\",\"key\":\"1+a\""u8,
            .. ",\"call\":\""u8,
            .. line.AsSpan((isBuiltIn ? 1 : 0)..space),
            .. "\",\"args\":["u8,
            .. line.AsSpan(space + 1),
            .. "]}"u8,
        ];
    }
}
