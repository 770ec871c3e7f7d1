// GeneratedClientTests compiles this file together with NSwag's output. The explicit types check the generated types.
using System;
using System.Collections.Generic;
using System.Linq;
using System.Net.Http;
using System.Net.ServerSentEvents;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using System.Threading.Tasks;
using Xunit;

namespace Api;

public static class Calls
{
    private const string Key = "no. 47/11";
    private const long Id = 9_007_199_254_740_993;

    public static async Task RunAsync(string address)
    {
        using var http = new HttpClient();
        var desk = new OrderDeskClient(http) { BaseUrl = address };
        await CopyOrderAsync(desk);
        await ReadEventAsync(http, address);
        await PassArgumentsAsync(desk);
        await UseOtherPathsAsync(new Client(http) { BaseUrl = address });
    }

    private static async Task CopyOrderAsync(OrderDeskClient desk)
    {
        Assert.Null((await desk.LoadAsync("copy", pbft_User: null, receipt: null)).Answer);
        OrderDeskLoadAnswer loaded = await desk.LoadAsync(Key, pbft_User: null, receipt: null);
        Order order = loaded.Answer;
        Assert.NotEmpty(loaded.Replicas);
        Assert.Equal<long>(Id, order.Id);
        Assert.Equal<ulong>(ulong.MaxValue, order.Hash);
        Assert.Equal<int?>(3, order.Count);
        Assert.Equal<Urgency?>(Urgency.VeryHigh, order.Urgency);
        Assert.Equal<long>(long.MaxValue, order.Payment.Cents);
        Assert.Equal<decimal>(2m / 3, Assert.IsType<PaymentCard>(order.Payment).Rate);
        Assert.IsType<PaymentCash>(order.Refunds.First());
        Assert.IsType<Remark>(Assert.IsType<RemarkComplaint>(order.Remark).About);

        order.Memo = "edited";
        await desk.SaveAsync("copy", null, null, null, new OrderDeskSaveArguments { Order = order });
    }

    private static async Task ReadEventAsync(HttpClient http, string address)
    {
        await using var stream = await http.GetStreamAsync($"{address}/v1/grains/OrderDesk/events");
        var json = (await SseParser.Create(stream).EnumerateAsync().FirstAsync()).Data;
#if SYSTEM_TEXT_JSON
        var published = JsonSerializer.Deserialize<OrderDeskEventOrder>(json, Json.Configure(new()));
#else
        var published = Newtonsoft.Json.JsonConvert.DeserializeObject<OrderDeskEventOrder>(json);
#endif
        Assert.Equal<long>(Id, published.Data.Id);
    }

    private static async Task PassArgumentsAsync(OrderDeskClient desk)
    {
        for (var attempt = 0; attempt < 2; attempt++)
            Assert.Equal<long>(Id + 2, (await desk.RenumberAsync(Key, "once", null, null, new())).Answer);
        var refusal = await RefusalOfAsync(desk.RenumberAsync(Key, null, null, null, new() { By = -1 }));
        Assert.Equal(("rejected", "An id cannot shrink."), (refusal.Code, refusal.Detail));

        string nothing = (await desk.DescribeAsync(Key, null, null, new() { Urgencies = null })).Answer;
        Assert.Null(nothing);
        var urgencies = new Dictionary<string, Urgency> { ["a"] = Urgency.VeryHigh };
        var described = desk.DescribeAsync(Key, null, null, new() { Urgencies = urgencies });
#if SYSTEM_TEXT_JSON
        Assert.Equal("High", (await described).Answer);
#else
        // This client sends the number 1, which the grain must not take for its own Urgency.Low.
        Assert.Contains("is not a valid Urgency", (await RefusalOfAsync(described)).Detail);
#endif
    }

    private static async Task UseOtherPathsAsync(Client client)
    {
        Assert.Equal<long>(Id, (await client.IncrementAsync("counter", null, new() { By = Id })).Value);
        await client.KvPUTAsync("bytes", null, new() { ValueBase64 = [255] });
        byte[] bytes = (await client.KvGETAsync("bytes", null, null)).ValueBase64;
        Assert.Equal(255, bytes.Single());
        var call = new GrainCall
        {
            Grain = "OrderDesk",
            Key = Key,
            Call = "Renumber",
            Args = [2],
        };
        Assert.Equal($"{Id + 4}", $"{(await client.GrainsAsync(null, null, null, call)).Answer}");
        Assert.Null((await client.KeysAsync("OrderDesk", null, null, null)).Next);
        Assert.Equal(4, (await client.StatusAsync()).Replicas.Count);
    }

    private static async Task<ProblemDetails> RefusalOfAsync(Task call) =>
        (await Assert.ThrowsAsync<ApiException<ProblemDetails>>(() => call)).Result;
}

/// <summary>The settings that docs/reference/http-api.md recommends.</summary>
internal static class Json
{
    public static JsonSerializerOptions Configure(JsonSerializerOptions options) =>
        new(options)
        {
            NumberHandling =
                JsonNumberHandling.AllowReadingFromString | JsonNumberHandling.AllowNamedFloatingPointLiterals,
            Converters = { new JsonStringEnumConverter() },
            TypeInfoResolver = new DefaultJsonTypeInfoResolver { Modifiers = { OmitUnset } },
        };

    // The silo refuses null in place of an optional input.
    private static void OmitUnset(JsonTypeInfo type)
    {
        if (type.Type.Name is "PutRequest" or "IncrementRequest" or "GrainCall" || type.Type.Name.EndsWith("Arguments"))
            foreach (var property in type.Properties.Where(property => !property.IsRequired))
                property.ShouldSerialize = (_, value) => value is not null;
    }
}
