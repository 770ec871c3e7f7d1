namespace OrleansPbft.Core;

/// <summary>An authenticated message.</summary>
internal interface IMessage
{
    /// <summary>Wraps the message as an input for the receiver's state machine.</summary>
    Input AsInput();
}

/// <summary>A client's message to the replicas: a <see cref="Request"/> or a <see cref="Read"/>.</summary>
internal interface IClientMessage : IMessage
{
    ClientId Client { get; }
}
