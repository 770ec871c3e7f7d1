using System.Buffers;
using System.Runtime.InteropServices;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using Microsoft.Extensions.DependencyInjection;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>
/// Whatever bytes a client sends, a replica answers with a result or a refusal, and its state stays readable.
/// </summary>
[Trait("Category", "Long")]
public sealed class FuzzTests
{
    private static readonly string[] Calls =
    [
        """{"grain":"Account","key":"alice","call":"Deposit","args":[100]}""",
        """{"grain":"Account","key":"alice","call":"Transfer","args":["bob",5],"id":"a"}""",
        """{"grain":"Account","key":"bob","call":"Rename","args":[{"name":"B","limit":1.5,"colour":"Red","tags":["x"],"scores":{"a":1},"born":"2000-01-01"}]}""",
        """{"grain":"Account","key":"alice","call":"Transfer","args":{"cents":5,"to":"bob"},"id":"b"}""",
        """{"grain":"","key":"","call":"Remind","args":[]}""",
        """{"grain":"","key":"","call":"Describe","args":[]}""",
    ];

    private static readonly byte[] CutEmoji =
        """{"grain":"Account","key":"a","call":"Deposit","args":["\ud800"],"id":"a"}"""u8.ToArray();

    private static readonly string[] Pieces =
    [
        "{",
        "}",
        "[",
        "]",
        ",",
        ":",
        "\"",
        "\\",
        "null",
        "1e999",
        "-0",
        "99999999999999999999",
        "\"\\ud800\"",
        "\"~call/\"",
        "\"$type\":\"x\",",
        "\u0000",
        "\"id\":\"a\",",
    ];

    [Theory]
    [InlineData(1, 2_000)]
    [InlineData(2, 30_000, Traits = ["Category", "Nightly"])]
    public void Arbitrary_bytes_as_an_operation_get_a_result(int seed, int calls)
    {
        var random = new Random(seed);
        var service = new ReplicatedGrainService(
            new([typeof(Account)], new ServiceCollection().AddSingleton(new Fees(0)).BuildServiceProvider())
        )
        {
            Options = new() { Cluster = new(4) },
        };
        var done = 0;
        for (var i = 0; i < calls; i++)
        {
            var call = i == 0 ? CutEmoji : Change(Encoding.UTF8.GetBytes(Calls[random.Next(Calls.Length)]), random);
            try
            {
                service.Apply(call, new(new(1), new(i + 1), new(i + 1), 0, 0, FormatVersions.Newest));
                done++;
            }
            catch (OperationRejectedException) { }

            try
            {
                service.Query(call);
            }
            catch (OperationRejectedException) { }
        }

        Assert.InRange(done, calls * 0.1, calls * 0.95); // both accepted and rejected calls must be common
        Assert.True(
            new ReplicatedGrainService(
                new([typeof(Account)], new ServiceCollection().AddSingleton(new Fees(0)).BuildServiceProvider())
            )
            {
                Options = new() { Cluster = new(4) },
            }.Restore(service.State)
        );
    }

    /// <summary>
    /// Calls have a hand-written JSON reader and writer. These must accept what the serializer accepts, and keep its
    /// meaning. The arguments pass as they are, so the serializer reads the output once more.
    /// </summary>
    [Fact]
    public void A_call_is_read_and_written_as_the_serializer_would()
    {
        string[] odd =
        [
            """{"id":null,"args":[null,{"a":[]}],"c\u0061ll":"<é>","key":"","grain":"A"}""",
            """{"grain":"A","key":"k","call":"C","args":[{"a":1,"a":2}]}""",
            """{"grain":"A","key":"k","call":"C","args":[],"id":null,"id":"a"}""",
            """{"grain":null,"grain":"A","key":"k","call":"C","args":[]}""",
            """{"grain":"A","key":"k","key":"k","call":"C","args":[]}""",
            """{"grain":"A","key":"k","call":"C","args":null}""",
            """{"grain":"A","call":"C","args":[]}""",
        ];
        var random = new Random(1);
        var all = Calls.Concat(odd).Select(Encoding.UTF8.GetBytes).ToArray();
        var accepted = 0;
        foreach (
            var call in all.Concat(Enumerable.Range(0, 20_000).Select(_ => Change(random.GetItems(all, 1)[0], random)))
        )
        {
            var expected = Again(() => call);
            Assert.Equal(expected, Again(() => GrainCall.Decode(call).Encode()));
            if (expected == ServiceJson.Malformed().Message && Record.Exception(() => GrainCall.Decode(call)) is null)
                Assert.Contains(GrainCall.Decode(call).Args, static argument =>
                    argument.Name is not null || argument.Json.Span.Contains((byte)'{')
                ); // only the names in arguments are checked later
            if (expected.StartsWith('{'))
                accepted++;
        }

        Assert.InRange(accepted, 100, 19_000);
    }

    private static string Again(Func<byte[]> call)
    {
        try
        {
            var read = ServiceJson.DecodeOperation<PlainCall>(call());
            if (read.Args.ValueKind != JsonValueKind.Array)
                ServiceJson.DecodeOperation<Dictionary<string, JsonElement>>(
                    read.Args.ValueKind == JsonValueKind.Object ? JsonMarshal.GetRawUtf8Value(read.Args) : []
                );
            try
            {
                return Encoding.UTF8.GetString(ServiceJson.Encode(read));
            }
            // An argument contains a string that is not valid Unicode.
            catch (Exception problem) when (problem is JsonException or InvalidOperationException)
            {
                return problem.GetType().Name;
            }
        }
        catch (OperationRejectedException refusal)
        {
            return refusal.Message;
        }
    }

    private static byte[] Change(byte[] call, Random random)
    {
        List<byte> bytes = [.. call];
        for (var changes = random.Next(4); changes > 0 && bytes.Count > 0; changes--)
        {
            var at = random.Next(bytes.Count);
            switch (random.Next(5))
            {
                case 0:
                    bytes[at] = (byte)random.Next(256);
                    break;
                case 1:
                    bytes.RemoveRange(at, Math.Min(random.Next(8), bytes.Count - at));
                    break;
                case 2:
                    bytes.RemoveRange(at, bytes.Count - at);
                    break;
                case 3:
                    bytes.InsertRange(at, bytes.GetRange(at, Math.Min(random.Next(30), bytes.Count - at)));
                    break;
                default:
                    bytes.InsertRange(at, Encoding.UTF8.GetBytes(Pieces[random.Next(Pieces.Length)]));
                    break;
            }
        }

        return [.. bytes];
    }

    private sealed record PlainCall(
        string Grain,
        string Key,
        string Call,
        JsonElement Args,
        [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] string? Id = null
    );
}
