using System.Buffers;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Serialization;
using Orleans.Serialization.Buffers;
using Orleans.Serialization.Codecs;
using Orleans.Serialization.Serializers;
using Orleans.Serialization.WireProtocol;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>What an application's own codecs serialize is unchanged by <c>AddPbftSerializer</c>.</summary>
public sealed class OrdinaryCallTests
{
    [Fact]
    public void An_exception_keeps_the_codec_that_the_application_has_for_it()
    {
        using var services = new ServiceCollection()
            .AddSerializer()
            .AddSingleton<IGeneralizedCodec, OwnCodec>()
            .AddPbftSerializer()
            .BuildServiceProvider();

        Assert.IsType<OwnCodec>(CodecOf(services, typeof(OwnException)));
        Assert.IsType<ExceptionCodec>(CodecOf(services, typeof(OtherException)));
    }

    [Fact]
    public void An_argument_of_a_replicated_grain_keeps_a_codec_that_the_application_adds_later()
    {
        using var without = new ServiceCollection().AddSerializer().AddPbftSerializer().BuildServiceProvider();
        using var with = new ServiceCollection()
            .AddSerializer()
            .AddPbftSerializer()
            .AddSingleton<IGeneralizedCodec, OwnCodec>()
            .BuildServiceProvider();

        Assert.IsType<OrleansFallbackCodec>(CodecOf(without, typeof(OrleansRouteTests.Location)));
        Assert.IsType<OwnCodec>(CodecOf(with, typeof(OrleansRouteTests.Location)));
    }

    /// <summary>The generic overload would wrap the codec.</summary>
    private static IFieldCodec CodecOf(ServiceProvider services, Type type) =>
        services.GetRequiredService<CodecProvider>().GetCodec(type);

    private sealed class OwnException : Exception;

    private sealed class OtherException : Exception;

    /// <summary>Only the choice of this codec is tested.</summary>
    private sealed class OwnCodec : IGeneralizedCodec
    {
        public bool IsSupportedType(Type type) =>
            type == typeof(OwnException) || type == typeof(OrleansRouteTests.Location);

        public void WriteField<TBufferWriter>(
            ref Writer<TBufferWriter> writer,
            uint fieldIdDelta,
            Type? expectedType,
            object? value
        )
            where TBufferWriter : IBufferWriter<byte> => throw new NotSupportedException();

        public object ReadValue<TInput>(ref Reader<TInput> reader, Field field) => throw new NotSupportedException();
    }
}
