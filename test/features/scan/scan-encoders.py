# Reads a JSON list of [encoder, text] pairs, and prints what Python's own encoders write for each.
import base64, configparser, email.message, html, io, json, plistlib, shlex, subprocess, sys, urllib.parse
from xml.etree import ElementTree
from xml.sax import saxutils


def ini(text):
    parser, out = configparser.ConfigParser(), io.StringIO()
    parser["app"] = {"key": text.replace("%", "%%")}
    parser.write(out)
    return out.getvalue()


def mail(text, encoding):
    message = email.message.EmailMessage()
    message.set_content(f"The key is {text}", cte=encoding)
    return message.as_string()


def bash(text):
    run = subprocess.run(["bash", "-c", 'printf %q "$0"', text], capture_output=True, env={"LC_ALL": "C"})
    return run.stdout.decode()


encoders = {
    "ASCII JSON": json.dumps,
    "repr": ascii,
    "XML text": lambda text: f"<key>{saxutils.escape(text)}</key>",
    "an XML attribute": lambda text: ElementTree.tostring(ElementTree.Element("add", value=text)).decode(),
    "a property list": lambda text: plistlib.dumps({"key": text.replace("\r", "")}).decode(),
    "HTML": html.escape,
    "INI": ini,
    "shlex": shlex.quote,
    "printf %q": bash,
    "a query": lambda text: urllib.parse.urlencode({"key": text}),
    "quoted-printable mail": lambda text: mail(text, "quoted-printable"),
    "base64 mail": lambda text: mail(text, "base64"),
    "URL-safe base64": lambda text: base64.urlsafe_b64encode(text.encode()).decode(),
}
json.dump([encoders[name](text) for name, text in json.load(sys.stdin)], sys.stdout)
